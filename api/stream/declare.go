package stream

import "github.com/flink-go/flink-go/graph/snapshot"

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
