package model

import (
	"errors"
	"slices"
	"testing"
)

func outcome(err error) string {
	var v *Violation
	switch {
	case err == nil:
		return "right"
	case errors.As(err, &v):
		return v.Check
	}
	return "behind"
}

func linesOf(s Stream) (lines []Line) {
	for _, records := range s {
		for i, r := range records {
			lines = append(lines, Line{Record: r, N: int64(i + 1)})
		}
	}
	return lines
}

func TestDamagedOutputIsFound(t *testing.T) {
	stages := []Stage{{Kind: Fold}, {Kind: Recent}, {Kind: Bucket}}
	for name, c := range map[string]struct {
		want   string
		damage func([]Line) []Line
	}{
		"reversed":  {"right", func(l []Line) []Line { slices.Reverse(l); return l }},
		"empty":     {"behind", func([]Line) []Line { return nil }},
		"no first":  {"behind", func(l []Line) []Line { return l[1:] }},
		"gap":       {"behind", func(l []Line) []Line { return slices.Delete(l, 3, 4) }},
		"repeated":  {"count", func(l []Line) []Line { return append(l, l[3]) }},
		"invented":  {"count", func(l []Line) []Line { l[3].Seq++; return l }},
		"other key": {"count", func(l []Line) []Line { l[3].K = Keys; return l }},
		"overtaken": {"order", func(l []Line) []Line { l[3].N, l[4].N = l[4].N, l[3].N; return l }},
		"value":     {"state", func(l []Line) []Line { l[3].Val++; return l }},
	} {
		lines := c.damage(linesOf(Read(20, 80).Through(stages)))
		for _, input := range []Stream{Read(20, 100), Read(0, 100).Joined(lines)} {
			if err := input.Through(stages).CheckLines(lines, 70); outcome(err) != c.want {
				t.Errorf("%s: got %v, want %s", name, err, c.want)
			}
		}
	}
}

func TestDamagedTableIsFound(t *testing.T) {
	rowsOf := func(first, head int64) (rows []Row) {
		for key, records := range Read(first, head) {
			row := Row{int64(key), int64(len(records)), 0, records[0].Seq, records[len(records)-1].Seq}
			for _, r := range records {
				row.Sum += r.Val
			}
			rows = append(rows, row)
		}
		return rows
	}
	miscounted := rowsOf(10, 80)
	miscounted[2].Count++
	for name, c := range map[string]struct {
		want string
		rows []Row
	}{
		"advanced":      {"right", rowsOf(10, 80)},
		"unchanged":     {"behind", rowsOf(10, 50)},
		"back in time":  {"state", rowsOf(10, 40)},
		"started again": {"state", rowsOf(50, 80)},
		"lost row":      {"state", rowsOf(10, 80)[1:]},
		"miscounted":    {"count", miscounted},
	} {
		table := Table{Skips: 101}
		if err := table.Check(Read(0, 100), rowsOf(10, 50), 40); err != nil {
			t.Fatal(err)
		}
		if err := table.Check(Read(0, 100), c.rows, 70); outcome(err) != c.want {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}

func TestGrowthIsToldFromLevelingOff(t *testing.T) {
	for name, c := range map[string]struct {
		grows bool
		at    func(int64) int64
	}{
		"leak":            {true, func(i int64) int64 { return 1000 + i/4 }},
		"leak in garbage": {true, func(i int64) int64 { return i + i%7*100 }},
		"garbage":         {false, func(i int64) int64 { return i % 7 * 100 }},
		"cache":           {false, func(i int64) int64 { return min(i, 55) * 100 }},
		"one step":        {false, func(i int64) int64 { return i / 70 * 100 }},
	} {
		var series []int64
		for i := range int64(100) {
			series = append(series, c.at(i))
		}
		minima, grows := Grows(series, 2)
		if grows != c.grows {
			t.Errorf("%s: grows is %v, with the minima %v", name, grows, minima)
		}
	}
}
