package job_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/operator"
)

// opensList uses operator state that it does not declare.
type opensList[S any] struct{ list *state.OperatorList[S] }

func (o opensList[S]) Open(ctx *stream.RuntimeContext) error {
	o.list.Set(ctx, make([]S, 1))
	return nil
}

func (opensList[S]) Process(*stream.Context[bool, uint64], uint64) error { return nil }

// opensStore is a custom operator with keyed state that it does not declare.
type opensStore[S any] struct {
	operator.Node[uint64]
	backend *keyed.Backend
}

func (o opensStore[S]) Open() error {
	_, err := keyed.NewStore[bool, S](o.backend, "total")
	return err
}

func (opensStore[S]) Close() error { return nil }

// keeping adds an operator with one kind of state of S.
func keeping[S any](kind string) func(*stream.Stream[uint64]) {
	return func(s *stream.Stream[uint64]) {
		in := stream.KeyBy(s, func(uint64) bool { return true })
		declared := map[string]state.Descriptor{
			"value": state.NewValue[S]("total"), "list": state.NewList[S]("total", state.TTL(1e12)),
			"map": state.NewMap[int, S]("total"), "union": state.NewUnionList[S]("total"),
		}
		switch kind {
		case "undeclared":
			s = stream.Process(in, opensList[S]{state.NewOperatorList[S]("total")})
		case "custom":
			create := func(s *stream.Setup[bool, uint64], _ func(*uint64) bool) (stream.Operator[uint64], error) {
				return opensStore[S]{s.Out, s.State}, nil
			}
			s = stream.Transform(in, "Custom", create)
		default:
			s = stream.ProcessFunc(in, func(*stream.Context[bool, uint64], uint64) error { return nil }, declared[kind])
		}
		stream.Discard(s.UID("keeps"))
	}
}

func TestNoStateLosesAFieldUnnoticed(t *testing.T) {
	type (
		before  struct{ Sum, Orders int }
		renamed struct{ Sum, Count int }
		fewer   struct{ Sum int }
	)
	for _, kind := range []string{"value", "list", "map", "union", "undeclared", "custom"} {
		t.Run(kind, func(t *testing.T) {
			retained(t, keeping[before](kind))
			if err := readNumbers(t, 1, keeping[renamed](kind)); !strings.Contains(fmt.Sprint(err), "was=Orders") {
				t.Errorf("a rename: %v", err)
			}
			warns := func(build func(*stream.Stream[uint64])) {
				got := stderrWhile(t, func() error { return readNumbers(t, 1, build) })
				if !strings.Contains(got, ".Orders, which the program does not have") {
					t.Errorf("standard error:\n%s", got)
				}
			}
			warns(keeping[fewer](kind))
			t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_IGNORE_UNCLAIMED_STATE", "true")
			warns(keeping[renamed](kind))
		})
	}
}
