package plan_test

import (
	"reflect"
	"sync"
	"testing"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/engine/sources"
)

var row = reflect.StructOf([]reflect.StructField{
	{Name: "Key", Type: reflect.TypeFor[int64]()},
	{Name: "Parts", Type: reflect.TypeFor[[]int64]()},
})

const rows, keys = 5000, 17

// counting reuses one slice for all records, which consumers must not notice.
type counting struct {
	next  int64
	parts [1]int64
}

func (r *counting) Next(v any) (int64, sources.Status, error) {
	if r.next++; r.next > rows {
		return 0, sources.End, nil
	}
	r.parts[0] = r.next
	reflect.ValueOf(v).Elem().Field(0).SetInt(r.next % keys)
	reflect.ValueOf(v).Elem().Field(1).Set(reflect.ValueOf(r.parts[:]))
	return r.next, sources.Record, nil
}

func (*counting) Close() error { return nil }

type writer func(v reflect.Value)

func (w writer) Write(v any) error { w(reflect.ValueOf(v).Elem()); return nil }
func (writer) Flush() error        { return nil }
func (writer) Close() error        { return nil }

func TestRecordsOfATypeBuiltAtRunTime(t *testing.T) {
	var mu sync.Mutex
	sums, owners := map[string]int64{}, map[int64]map[int]bool{}
	build := func(env *stream.Env) {
		env.Parallelism(3)
		open := func(*function.RuntimeContext) (sources.Reader, error) { return new(counting), nil }
		in := (*plan.Plan)(env).From(&plan.Source{
			Bounded: true, Open: open, Output: operators.TypeFor(row), New: sources.New[any],
		})
		key := &operators.Key{Type: reflect.TypeFor[int64](), Select: func(k, v any) {
			*k.(*int64) = reflect.ValueOf(v).Elem().Field(0).Int()
		}}

		for name, s := range map[string]*plan.Stream{"chained": in, "also chained": in, "keyed": in.ShipByKey(key)} {
			open := func(c *function.RuntimeContext) (operators.Writer, error) {
				return writer(func(v reflect.Value) {
					mu.Lock()
					defer mu.Unlock()
					sums[name] += v.Field(1).Index(0).Int()
					v.Field(1).Index(0).SetInt(0)
					if k := v.Field(0).Int(); name == "keyed" {
						if owners[k] == nil {
							owners[k] = map[int]bool{}
						}
						owners[k][c.SubtaskIndex()] = true
					}
				}), nil
			}
			s.To(plan.Sink{Name: name, New: operators.Sink[any], Open: open})
		}
	}
	if _, err := job.Execute(t.Context(), "untyped", build); err != nil {
		t.Fatal(err)
	}
	const want = 3 * rows * (rows + 1) / 2
	if sums["chained"] != want || sums["also chained"] != want || sums["keyed"] != want {
		t.Errorf("sums %v, want %d in each sink", sums, want)
	}
	for k := range int64(keys) {
		if len(owners[k]) != 1 {
			t.Errorf("key %d reached the subtasks %v, want one", k, owners[k])
		}
	}
}
