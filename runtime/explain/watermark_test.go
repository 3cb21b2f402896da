package explain

import (
	"strings"
	"testing"
)

// withRules returns a job whose vertex work also reads the source rules, and whose last vertex has a window.
func withRules() *Facts {
	f := running()
	rules := Vertex{Name: "rules", Operators: []Operator{{Name: "rules", In: 1}}, Subtasks: []Subtask{{
		Idle: 1, Measured: now, Started: now - 60_000, InputAt: now - 59_000, Silent: 59_000,
		InWatermark: NoWatermark, OutWatermark: NoWatermark,
	}}}
	f.Vertices = append([]Vertex{rules}, f.Vertices...)
	f.Vertices[2].Inputs, f.Vertices[3].Inputs = []int{1, 0}, []int{2}
	f.Vertices[1].Operators[0].MakesWatermarks, f.Vertices[3].Operators[0].UsesEventTime = true, true
	return f
}

func TestTheHolderOfAWatermarkIsNamed(t *testing.T) {
	none := func(t *Subtask) { t.InWatermark, t.OutWatermark, t.WatermarkAt = NoWatermark, NoWatermark, 0 }
	old := func(t *Subtask) { t.InWatermark, t.OutWatermark, t.WatermarkAt = now-40_000, now-40_000, now-40_000 }
	starve := func(f *Facts) {
		f.Vertices[3].Operators[0].OutRate = 0
		each(f, func(t *Subtask) { t.Written, t.OutputAt = 0, 0 }, 3)
	}
	for name, c := range map[string]struct {
		change func(*Facts)
		health string
		vertex int
		words  string
	}{
		"rules that are not waited for": {func(f *Facts) { f.Vertices[2].Untimed = []int{0} }, "healthy", -1, "Nothing"},
		"an input without event time": {func(f *Facts) {
			each(f, none, 2, 3)
			starve(f)
		}, "stalled", 0, "rules has no event time"},
		"the same beside other output": {func(f *Facts) { each(f, none, 2, 3) }, "stalled", 0, "rules has no event time"},
		"the same where nothing needs watermarks": {func(f *Facts) {
			each(f, none, 2, 3)
			f.Vertices[3].Operators[0].UsesEventTime = false
		}, "healthy", -1, "Nothing"},
		"a quiet table after a refill, whose second input has ended": {func(f *Facts) {
			each(f, func(t *Subtask) {
				none(t)
				t.RecordsIn, t.RecordsOut, t.Written, t.InputAt, t.OutputAt, t.Silent = 0, 0, 0, 0, 0, 60_000
			}, 1, 2, 3)
			f.Vertices[0].Subtasks[0] = Subtask{Finished: true, InWatermark: maxWatermark, OutWatermark: maxWatermark}
			f.Vertices[1].Operators[0].MakesWatermarks, f.Vertices[3].Operators[0].UsesEventTime = false, false
		}, "idle", 1, "No source has read"},
		"a job without EventTime": {func(f *Facts) {
			each(f, none, 1, 2, 3)
			starve(f)
			f.Vertices[2].Untimed, f.Vertices[1].Operators[0].MakesWatermarks = []int{0}, false
		}, "stalled", 1, "source has no event time"},
		"a split": {func(f *Facts) {
			each(f, old, 2, 3)
			old(&f.Vertices[1].Subtasks[1])
			f.Vertices[2].Untimed, f.Vertices[1].Subtasks[1].Split = []int{0}, "clicks-3"
		}, "stalled", 1, `split "clicks-3" in subtask 1 of source holds`},
		"a split before the first result": {func(f *Facts) {
			each(f, func(t *Subtask) { old(t); t.WatermarkAt = now - 12_000 }, 1, 2, 3)
			starve(f)
			f.Vertices[2].Untimed, f.Vertices[1].Subtasks[0].Split = []int{0}, "clicks-3"
		}, "stalled", 1, `split "clicks-3" in subtask 0 of source holds`},
		"a sparse source": {func(f *Facts) {
			each(f, old, 0, 2, 3)
			starve(f)
			f.Vertices[0].Operators[0].MakesWatermarks = true
			for i := range f.Vertices {
				f.Vertices[i].Operators[0].In = 1
			}
		}, "stalled", 0, "subtask 0 of rules has had no record for 59s"},
		"a silent source that an upgrade has added": {func(f *Facts) {
			each(f, func(t *Subtask) { old(t); t.WatermarkAt = now - 6_000 }, 2, 3)
			added := &f.Vertices[0]
			added.Operators[0].MakesWatermarks, added.Subtasks[0].HasActiveSplits = true, true
			added.Subtasks[0].InputAt = 0
		}, "stalled", 0, "subtask 0 of rules has had no record for 59s"},
		"the same once it is idle": {func(f *Facts) {
			f.Vertices[0].Operators[0].MakesWatermarks, f.Vertices[0].Subtasks[0].InputAt = true, 0
		}, "healthy", -1, "Nothing"},
		"an operator": {func(f *Facts) {
			each(f, old, 2, 3)
			f.Vertices[2].Untimed = []int{0}
		}, "stalled", 2, "an operator in subtask 0 does not pass on"},
		"rules that outlast the input": {func(f *Facts) {
			finished := Subtask{Finished: true, InWatermark: maxWatermark, OutWatermark: maxWatermark}
			each(f, func(t *Subtask) { *t = finished }, 1)
			f.Vertices[2].Untimed = []int{0}
		}, "stalled", 0, "wait for the end of rules"},
	} {
		t.Run(name, func(t *testing.T) {
			f := withRules()
			c.change(f)
			got := Explain(f)
			if got.Cause.Health() != c.health || got.Vertex != c.vertex || !strings.Contains(got.Sentence, c.words) {
				t.Errorf("%s, vertex %d: %s", got.Cause, got.Vertex, got.Sentence)
			}
		})
	}
}
