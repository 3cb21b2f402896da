package stream

import (
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// The operators with state say what types it has without a record or a function of the program, except State: so a
// savepoint can be checked against a program that does not run. Open does that when operator.Declaring is true.

var _ operator.Declarer = (*object[int, int])(nil)

// Declare implements operator.Declarer.
func (n *object[K, U]) Declare(w snapshot.Writer) error {
	if err := n.Open(); err != nil {
		return err
	}
	if n.ctx.states == nil {
		return nil
	}
	return n.ctx.OperatorState().Snapshot(n.ctx.op.Operator, w)
}

// Declare implements operator.Declarer.
func (n *aggregateOperator[K, T, A, U]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer.
func (n *intervalOperator[K, A, B, U]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer.
func (n *distinctOperator[K, T]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer.
func (n *forgetfulOperator[K, T]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer.
func (n *earliestOperator[K, T]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer.
func (n *latestOperator[K, T]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer.
func (n *topOperator[K, T]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer.
func (n *lookupOperator[K, A, B, U]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer.
func (n *lookupAtOperator[K, A, B, U]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer.
func (n *joinOperator[K, A, B, U]) Declare(snapshot.Writer) error { return n.Open() }

// Declare implements operator.Declarer. What the function that opens the source uses besides is not known.
func (n *sourceOperator[T]) Declare(w snapshot.Writer) error {
	w.Section(snapshot.Section{Kind: snapshot.Split, Name: splitsSection})
	w.Section(snapshot.Section{Kind: snapshot.Raw, Name: readerSection})
	return nil
}

// Declare implements operator.Declarer.
func (n *eventTimeOperator[T]) Declare(w snapshot.Writer) error {
	w.Section(snapshot.Section{Kind: snapshot.Raw, Name: eventTimeSection})
	return nil
}
