package model

import (
	"cmp"
	"fmt"
	"slices"
)

// Stream has the records of each key, in order.
type Stream [Keys][]Record

// Read returns the input from one offset up to another.
func Read(first, head int64) (s Stream) {
	for seq := first; seq < head; seq++ {
		for partition := range int64(Partitions) {
			r := Input(partition, seq)
			s[r.K] = append(s[r.K], r)
		}
	}
	return s
}

// Through returns what the stages make of the stream.
func (s Stream) Through(stages []Stage) Stream {
	for key := range s {
		for _, stage := range stages {
			s[key] = apply(stage.Kind, s[key])
		}
	}
	return s
}

// apply looks back at the records themselves, where a job keeps state.
func apply(kind Kind, in []Record) []Record {
	out := slices.Clone(in)
	for i, r := range in {
		switch kind {
		case Fold:
			if i > 0 {
				out[i].Val = Mix(out[i-1].Val, r.Val)
			}
		case Recent:
			for _, earlier := range in[max(0, i-RecentValues):i] {
				out[i].Val = Mix(out[i].Val, earlier.Val)
			}
		case Bucket:
			for _, earlier := range slices.Backward(in[:i]) {
				if earlier.Seq%Buckets == r.Seq%Buckets {
					out[i].Val = Mix(r.Val, earlier.Val)
					break
				}
			}
		case Async:
			out[i].Val = Mix(r.Val, r.Seq)
		default:
		}
	}
	return out
}

// Joined returns the part of the stream that a late subscriber has got, judging by its first line of each key.
func (s Stream) Joined(lines []Line) (part Stream) {
	for _, l := range lines {
		if l.N == 1 && validKey(l.K) {
			part[l.K] = s[l.K][position(s[l.K], l.Seq):]
		}
	}
	return part
}

func validKey(k int64) bool { return k >= 0 && k < Keys }

// position returns how many of the records come before an offset.
func position(records []Record, seq int64) int {
	i, _ := slices.BinarySearchFunc(records, seq, func(r Record, seq int64) int { return cmp.Compare(r.Seq, seq) })
	return i
}

// Line is a committed record. It was the Nth of its key to reach the end of the job.
type Line struct {
	Record
	N, Version int64
}

// Violation is a broken guarantee, which no waiting can mend.
type Violation struct{ Check, Detail string }

func (v *Violation) Error() string { return v.Check + ": " + v.Detail }

// Violated returns a Violation.
func Violated(check, format string, args ...any) error {
	return &Violation{check, fmt.Sprintf(format, args...)}
}

// CheckLines compares committed lines, in any order, with the stream. An error that is no Violation says that the lines
// of a key do not yet reach an offset without a gap. Gaps may close, because subtasks commit one by one.
func (s Stream) CheckLines(lines []Line, reach int64) error {
	lines = slices.SortedFunc(slices.Values(lines), func(a, b Line) int { return cmp.Compare(a.Seq, b.Seq) })
	seen := map[[2]int64]bool{}
	for _, l := range lines {
		id := [2]int64{l.K, l.Seq}
		if seen[id] {
			return Violated("count", "key %d: offset %d is committed twice", l.K, l.Seq)
		}
		seen[id] = true
		if err := s.checkLine(l); err != nil {
			return err
		}
	}
	for key, records := range s {
		due := position(records, reach) + 1
		if due > len(records) {
			return fmt.Errorf("key %d has no record from offset %d on", key, reach)
		}
		for _, r := range records[:due] {
			if !seen[[2]int64{r.K, r.Seq}] {
				return fmt.Errorf("key %d lacks offset %d, and should reach %d", key, r.Seq, reach)
			}
		}
	}
	return nil
}

func (s Stream) checkLine(l Line) error {
	if !validKey(l.K) {
		return Violated("count", "%+v has a key that the input lacks", l)
	}
	records := s[l.K]
	i := position(records, l.Seq)
	switch {
	case len(records) == 0: // The first line of a late subscriber is still to come.
		return nil
	case i == len(records) || records[i].Seq != l.Seq:
		return Violated("count", "%+v is not in the job's input", l)
	case l.N != int64(i+1):
		return Violated("order", "key %d: offset %d is its record %d, but was counted as %d", l.K, l.Seq, i+1, l.N)
	case l.Val != records[i].Val:
		return Violated("state", "key %d: offset %d has the value %d, want %d", l.K, l.Seq, l.Val, records[i].Val)
	}
	return nil
}

// Row is what a table says about the records of a key from offset First to Last.
type Row struct{ K, Count, Sum, First, Last int64 }

// Table is the model of a materialized table, which remembers what reads have shown.
type Table struct {
	Skips int64 // leaves out the offsets that are multiples of this
	shown map[int64]Row
}

// Check compares a read of the table with its input. An error that is no Violation says that a key does not yet reach
// an offset.
func (t *Table) Check(input Stream, rows []Row, reach int64) error {
	now := map[int64]Row{}
	for _, row := range rows {
		_, repeated := now[row.K]
		if repeated || !validKey(row.K) {
			return Violated("count", "the row %+v is one too many", row)
		}
		now[row.K] = row
		want := Row{K: row.K, First: row.First, Last: row.Last}
		for _, r := range input[row.K] {
			if r.Seq >= row.First && r.Seq <= row.Last && r.Seq%t.Skips != 0 {
				want.Count++
				want.Sum += r.Val
			}
		}
		if row != want {
			return Violated("count", "a row is %+v, want %+v", row, want)
		}
	}
	for key, before := range t.shown {
		if now[key].First != before.First || now[key].Last < before.Last {
			return Violated("state", "the row %+v has become %+v", before, now[key])
		}
	}
	t.shown = now
	for key := range int64(Keys) {
		if now[key].Last < reach {
			return fmt.Errorf("key %d is at offset %d, and should reach %d", key, now[key].Last, reach)
		}
	}
	return nil
}
