package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/engine/spill"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

var errCollision = errors.New("its keys collide")

// keepsItsKey reports whether each column of the source's key is part of the target's.
func (in *input) keepsItsKey() bool {
	return !slices.ContainsFunc(in.Key, func(column string) bool {
		return !slices.ContainsFunc(in.key, func(name string) bool {
			e := in.columns[name]
			return e.Kind == expr.KindColumn && in.fields[e.Index].Name == column
		})
	})
}

// mayCollide is false if the sources keep their keys, and constants such as __table_name__ tell them apart.
func (n *plan) mayCollide() bool {
	constants := slices.DeleteFunc(slices.Clone(n.table.PrimaryKey), func(name string) bool {
		return slices.ContainsFunc(n.inputs, func(in *input) bool { return in.columns[name].Kind != expr.KindLiteral })
	})
	seen := map[string]bool{}
	for _, in := range n.inputs {
		var packed []byte
		for _, name := range constants {
			packed = vector.Pack(packed, vector.ClassOf(in.columns[name].Type), in.columns[name].Value)
		}
		if !in.keepsItsKey() || seen[string(packed)] {
			return true
		}
		seen[string(packed)] = true
	}
	return false
}

// mayFold reports whether a column of the target may take different values of a type for equal, or round them.
func (p *Pipeline) mayFold(stored, t types.Type) bool {
	if stored.IsText() {
		origin := stored.Source().Type
		return strings.HasPrefix(origin, types.CollatedOrigin) || origin == "citext"
	}
	failsInstead := t.IsInteger() && !stored.IsFloat() || stored.Kind == types.Varbinary
	return !failsInstead && !p.holds(stored, t)
}

// checkCollisions refuses two rows of the sources with one key. The scans also see a row twice if it moves to another
// table meanwhile, but then the log has deleted its key.
func (c *comparison) checkCollisions(sorter *spill.Sorter) error {
	if !c.shape.mayCollide {
		return nil
	}
	rows, err := sorter.Sort()
	if err != nil {
		return err
	}
	var last []byte
	for rows.Next() {
		if rows.Value()[0] != sourced {
			continue
		}
		if bytes.Equal(last, rows.Key()) {
			if err := c.confirmCollision(last); err != nil {
				return err
			}
		}
		last = append(last[:0], rows.Key()...)
	}
	return rows.Err()
}

func (c *comparison) confirmCollision(key []byte) error {
	if err := c.awaitLog(); err != nil {
		return err
	}
	hasLeft := false
	err := c.do(func() error { hasLeft = c.touched[maphash.Bytes(seed, key)]; return nil })
	if err != nil || hasLeft {
		return err
	}
	return fmt.Errorf("%w, because several rows of the source have %s: change all but one, or %s, and rename or drop "+
		"the table in the target", errCollision, c.shape.showKey(string(key)), collisionRemedy(c.inputs))
}

func collisionRemedy(inputs []*input) string {
	if len(inputs) > 1 {
		return "add __schema_name__ and __table_name__ to the projection and the primary-keys of a transform"
	}
	return "choose primary-keys that include the key of the source"
}

// checkStoredKeys reads back a table that has just got all rows, if the target may take different keys for one.
func (r *run) checkStoredKeys(covered int64) error {
	c, err := r.compare(toReview, covered)
	if errors.Is(err, errOvertaken) || r.wanted.Load() != covered {
		return nil
	}
	if c.missingKey != "" {
		return fmt.Errorf("%w, because the target takes %s for another key: %s", errCollision,
			c.shape.showKey(c.missingKey), collationRemedy)
	}
	return err
}
