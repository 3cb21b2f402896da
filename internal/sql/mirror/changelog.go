package mirror

import (
	"cmp"
	"slices"
	"time"

	"github.com/flink-go/flink-go/internal/engine/spill"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// In a changelog, the old row of a record must be the new row of the last one with its key. The log's old rows are not,
// while the table differs from its source. So its changes are held back during a synchronization. Those up to the end
// of the scans take the place of the scanned rows, and the later ones are written after the differences.

// heldChanges belongs to the goroutine of work.
type heldChanges struct {
	account *spill.Account
	rows    *spill.Sorter // They have no keys, and so stay in their order.
	// followScans says that the comparison has taken the earlier ones, which alone count as touched.
	followScans bool
}

// hasOldRows reports whether the records of a source say what they replace.
func (p *Pipeline) hasOldRows(in *input) bool { return p.target.IsLog && in.WholeRows }

// holdChanges begins to do so, if the comparison needs it.
func (c *comparison) holdChanges() {
	c.holds = c.purpose == toSynchronize && c.only == nil && slices.ContainsFunc(c.inputs, c.m.hasOldRows)
	if c.holds {
		account := c.m.op.Memory.Open(c.ctx, func(int64) {})
		c.held = &heldChanges{account: account, rows: spill.NewSorter(account)}
	}
}

func (h *heldChanges) add(b *vector.Batch) (err error) {
	var value []byte
	for row := 0; row < b.Len && err == nil; row++ {
		value = b.PackRow(append(value[:0], byte(b.Op(row))), row)
		err = h.rows.Add(nil, value)
	}
	return err
}

// close may be called on nil.
func (h *heldChanges) close() {
	if h != nil {
		_ = h.account.Close() // Its files have no names.
	}
}

// takeHeld lends the changes so far, and forgets them. No batch divides an update.
func (c *comparison) takeHeld(each func(*vector.Batch) error) error {
	if c.shape != c.run.shape {
		return errOtherShape
	}
	rows, err := c.held.rows.Sort()
	if err != nil {
		return err
	}
	b, size := c.shape.table.NewBatch(c.shape.table.AllColumns()), 0
	for rows.Next() {
		op := vector.Op(rows.Value()[0])
		b.AppendRow(op, string(rows.Value()[1:]))
		size += len(rows.Value())
		if op == vector.UpdateBefore || b.Len < vector.MaxRows && size < batchBytes {
			continue
		}
		if err := each(b); err != nil {
			return err
		}
		b.Reset()
		size = 0
		c.busySince.Store(time.Now().UnixNano())
	}
	if err := rows.Err(); err != nil {
		return err
	}
	return cmp.Or(each(b), c.held.rows.Reset())
}

// sortHeld adds the changes up to the end of the scans.
func (c *comparison) sortHeld(sorter *spill.Sorter) error {
	if !c.holds {
		return nil
	}
	if err := c.awaitLog(); err != nil {
		return err
	}
	var key, value []byte
	return c.do(func() error {
		c.held.followScans = true
		return c.takeHeld(func(b *vector.Batch) (err error) {
			for row := 0; row < b.Len && err == nil; row++ {
				key, value = c.shape.appendKey(key[:0], b, row), append(value[:0], logged)
				if !b.Op(row).Retracts() {
					value = b.PackRow(value, row)
				}
				err = sorter.Add(key, value)
			}
			return err
		})
	})
}

// deleteHeld writes the deletions among the held changes, which need no judgment.
func (c *comparison) deleteHeld(sorter *spill.Sorter) error {
	if !c.holds {
		return nil
	}
	return c.eachDifference(sorter, true, func(b *vector.Batch, untouched []int32, _ []string) error {
		return c.writeRows(b, otherRows(b, untouched))
	})
}

// otherRows takes some rows in ascending order.
func otherRows(b *vector.Batch, rows []int32) (others []int32) {
	for row := range int32(b.Len) {
		_, isAmong := slices.BinarySearch(rows, row)
		if !isAmong {
			others = append(others, row)
		}
	}
	return others
}

// releaseHeld runs on the goroutine of work, after the differences.
func (c *comparison) releaseHeld() error {
	if !c.holds {
		return nil
	}
	err := c.takeHeld(c.write)
	c.held.close()
	c.held = nil
	return err
}

// countChanges takes the two rows of an update for one.
func countChanges(b *vector.Batch) int64 {
	n := int64(b.Len)
	for _, op := range b.Ops {
		if op == vector.UpdateBefore {
			n--
		}
	}
	return n
}
