package mirror

import (
	"bytes"
	"errors"
	"hash/maphash"
	"slices"

	"github.com/flink-go/flink-go/internal/engine/spill"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// How a row differs. The old row of an update is none of these.
const extra, missing, changed = "extra", "missing", "changed"

var errOtherShape = errors.New("it has gained a column while it was compared")

// sum adds the rows of one side to the checksums.
func (c *comparison) sum(sign int64) func(*vector.Batch) error {
	var packed []byte
	return func(b *vector.Batch) error {
		for row := range b.Len {
			packed = c.shape.appendKey(packed[:0], b, row)
			at := &c.ranges[maphash.Bytes(seed, packed)%keyRanges]
			for i, compared := range c.shape.compared {
				if compared {
					packed = b.Columns[i].Pack(packed, row)
				}
			}
			at.sum += uint64(sign) * maphash.Bytes(seed, append(packed, byte(b.Op(row))))
			at.moreRows += sign
			if sign < 0 {
				at.targetRows++
			}
		}
		return nil
	}
}

// compareRanges counts the rows of the ranges that are equal. The others are counted when they are sorted.
func (c *comparison) compareRanges() (differ bool, _ error) {
	c.ranges = make([]keyRange, keyRanges)
	if err := c.scanTarget(c.sum(-1)); err != nil {
		return false, err
	}
	err := c.scanSource(comparing, c.sum(1))
	for _, r := range c.ranges {
		if !r.differs() {
			c.targetRows += r.targetRows
			c.result.Rows += r.targetRows
		}
	}
	return slices.ContainsFunc(c.ranges, keyRange.differs), err
}

// sortInto adds the rows of one side, apart from those in equal ranges.
func (c *comparison) sortInto(sorter *spill.Sorter, isSource bool) func(*vector.Batch) error {
	var key, value []byte
	return func(b *vector.Batch) (err error) {
		for row := 0; row < b.Len && err == nil; row++ {
			key = c.shape.appendKey(key[:0], b, row)
			if c.ranges != nil && !c.ranges[maphash.Bytes(seed, key)%keyRanges].differs() {
				continue
			}
			kind := stored
			switch {
			case isSource:
				kind = sourced
				c.result.Rows++
			case b.Op(row).Retracts():
				kind = removed
			case b.Op(row) == connect.Differs && !c.m.target.IsLog:
				kind = storedInexactly
			}
			value = b.PackRow(append(value[:0], kind), row)
			err = sorter.Add(key, value)
		}
		return err
	}
}

// findDifferences sorts the rows of both sides by key. If it expects few, it first finds their ranges.
func (c *comparison) findDifferences(sorter *spill.Sorter) error {
	if !c.expectsMany && !c.m.target.IsLog {
		differ, err := c.compareRanges()
		if err != nil || !differ {
			return err
		}
	}
	if err := c.scanTarget(c.sortInto(sorter, false)); err != nil {
		return err
	}
	return c.compareSource(comparing, sorter)
}

// compareSource takes the rows of the target.
func (c *comparison) compareSource(phase string, sorter *spill.Sorter) error {
	if err := c.scanSource(phase, c.sortInto(sorter, true)); err != nil {
		return err
	}
	if err := c.sortHeld(sorter); err != nil {
		return err
	}
	if err := c.checkCollisions(sorter); err != nil {
		return err
	}
	return c.settleDifferences(sorter)
}

// settleDifferences takes the sorted rows of both sides.
func (c *comparison) settleDifferences(sorter *spill.Sorter) error {
	differ, hasSurplus := false, false
	targetRows, err := c.merge(sorter, func(_, want string) error {
		differ, hasSurplus = true, hasSurplus || want == ""
		return nil
	})
	c.targetRows += targetRows
	if err != nil || !differ {
		return err
	}
	if err := c.awaitLog(); err != nil {
		return err
	}
	// Deletions come first, because the target may take two keys for one, or have further unique columns.
	if hasSurplus {
		if err := c.settleSurplus(sorter); err != nil {
			return err
		}
	}
	return c.eachDifference(sorter, false, func(b *vector.Batch, rows []int32, kinds []string) error {
		if c.holds { // The log has not written the keys that it has touched.
			rows = otherRows(b, nil)
		}
		before := c.result.Differ
		err := c.settle(b, rows, kinds)
		c.result.Changing += countChanges(b) - (c.result.Differ - before)
		return err
	})
}

func (c *comparison) settleSurplus(sorter *spill.Sorter) error {
	if err := c.deleteHeld(sorter); err != nil {
		return err
	}
	isKept, err := c.judgeSurplus(sorter)
	if errors.Is(err, errOvertaken) && c.purpose == toSynchronize { // The other rows need not wait for the next one.
		c.kept = nil
		c.synchronize()
		return nil
	}
	if err != nil {
		return err
	}
	var key []byte
	return c.eachDifference(sorter, true, func(b *vector.Batch, rows []int32, kinds []string) error {
		c.result.Changing += int64(b.Len - len(rows))
		return c.settle(b, slices.DeleteFunc(rows, func(row int32) bool {
			key = c.shape.appendKey(key[:0], b, int(row))
			return isKept(lastingHash(key))
		}), kinds)
	})
}

// settle reports some rows that differ, and writes them if that is the purpose.
func (c *comparison) settle(b *vector.Batch, rows []int32, kinds []string) error {
	keyOf := func(row int32) string { return string(c.shape.appendKey(nil, b, int(row))) }
	for _, row := range rows {
		if kinds[row] == "" {
			continue
		}
		c.result.Differ++
		if len(c.result.Keys) < shownKeys {
			c.result.Keys = append(c.result.Keys, kinds[row]+" "+c.shape.showKey(keyOf(row)))
		}
		if kinds[row] == missing && c.missingKey == "" {
			c.missingKey = keyOf(row)
		}
	}
	if c.purpose == toVerify || c.purpose == toReview {
		return nil
	}
	return c.writeRows(b, rows)
}

// merge visits the keys whose rows differ. A packed row is "" if its side has none.
func (c *comparison) merge(sorter *spill.Sorter, differs func(have, want string) error) (targetRows int64, _ error) {
	rows, err := sorter.Sort()
	if err != nil {
		return 0, err
	}
	var key, have, want []byte
	for more, exact := true, false; more; {
		more = rows.Next()
		if key != nil && (!more || !bytes.Equal(key, rows.Key())) {
			if rows.Err() != nil {
				break
			}
			if len(have)+len(want) > 0 && (!exact || !c.isSame(rawmem.String(have), rawmem.String(want))) {
				if err := differs(string(have), string(want)); err != nil {
					return 0, err
				}
			}
			have, want = have[:0], want[:0]
		}
		if !more {
			break
		}
		key = append(key[:0], rows.Key()...)
		switch rows.Value()[0] {
		case sourced, logged:
			want = append(want[:0], rows.Value()[1:]...)
		case removed:
			targetRows -= int64(min(len(have), 1))
			have = have[:0]
		default: // Two rows of a key are only right in a log.
			if len(have) == 0 || !c.m.target.IsLog {
				targetRows++
			}
			exact = rows.Value()[0] == stored && (len(have) == 0 || c.m.target.IsLog)
			have = append(have[:0], rows.Value()[1:]...)
		}
	}
	return targetRows, rows.Err()
}

func (c *comparison) isSame(have, want string) bool {
	if have == "" || want == "" {
		return false
	}
	for _, compared := range c.shape.compared {
		var x, y string
		x, have = vector.Cut(have)
		y, want = vector.Cut(want)
		if compared && x != y {
			return false
		}
	}
	return true
}

// eachDifference lends the rows that only the target has, or else the others that differ. each runs on the goroutine
// of work, and is told which of them the log has not touched.
func (c *comparison) eachDifference(
	sorter *spill.Sorter, deletes bool, each func(b *vector.Batch, rows []int32, kinds []string) error,
) error {
	b, size := c.shape.table.NewBatch(c.shape.table.AllColumns()), 0
	var kinds []string
	flush := func() error {
		defer func() { b.Reset(); kinds, size = nil, 0 }()
		return c.do(func() error { return each(b, c.untouched(b), kinds) })
	}
	_, err := c.merge(sorter, func(have, want string) error {
		switch {
		case (want == "") != deletes:
			return nil
		case deletes:
			b.AppendRow(vector.Delete, have)
			kinds = append(kinds, extra)
		case have == "":
			b.AppendRow(vector.Insert, want)
			kinds = append(kinds, missing)
		case c.m.target.IsLog:
			b.AppendRow(vector.UpdateBefore, have)
			b.AppendRow(vector.UpdateAfter, want)
			kinds = append(kinds, "", changed)
		default:
			b.AppendRow(vector.Insert, c.withOldValues(have, want))
			kinds = append(kinds, changed)
		}
		size += len(have) + len(want)
		if b.Len < vector.MaxRows && size < batchBytes {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

// withOldValues keeps those of the columns that the source no longer has.
func (c *comparison) withOldValues(have, want string) string {
	var row []byte
	for _, planned := range c.shape.planned {
		var old, x string
		old, have = vector.Cut(have)
		x, want = vector.Cut(want)
		if planned == "" {
			x = old
		}
		row = append(row, x...)
	}
	return string(row)
}

// untouched and writeRows run on the goroutine of work.
func (c *comparison) untouched(b *vector.Batch) (rows []int32) {
	var key []byte
	for row := range b.Len {
		key = c.shape.appendKey(key[:0], b, row)
		_, ok := c.touched[maphash.Bytes(seed, key)]
		if !ok {
			rows = append(rows, int32(row))
		}
	}
	return rows
}

func (c *comparison) writeRows(b *vector.Batch, rows []int32) error {
	if c.shape != c.run.shape {
		return errOtherShape
	}
	if len(rows) < b.Len {
		some := new(vector.Batch)
		some.Gather(b, rows)
		b = some
	}
	return c.write(b)
}
