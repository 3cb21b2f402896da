package connect

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/flink-go/flink-go/connectors/kafka"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/engine/sqlhooks"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// KeyHazard says what a refill may destroy in the table of a keyed sink, or returns "". It does not recognize a key
// that the server has stored in another spelling, so it deletes that row and inserts it again.
func KeyHazard(ctx context.Context, t *Table) (string, error) {
	c, _, err := open(t)
	j, ok := c.(*jdbc)
	if err != nil || !ok {
		return "", err
	}
	r, _ := j.relation(j.all())
	r.Key = t.PrimaryKey
	effects, key, err := sqlhooks.Postgres(r).DeletionEffects(ctx)
	if effects == "" {
		return "", err
	}
	for i, stored := range key {
		if c := t.Columns[t.columnIndex(t.PrimaryKey[i])]; !keepsKey(c.Type, stored, t.Zone.String() == "UTC") {
			return fmt.Sprintf("a row whose key `%s` PostgreSQL spells or rounds in another way than the query is "+
				"deleted and inserted again, which %s", c.Name, effects), nil
		}
	}
	return "", nil
}

// keepsKey reports whether a column is known to return each value of a type as it was written.
func keepsKey(t types.Type, c sqlhooks.KeyColumn, inUTC bool) bool {
	const microseconds = 6
	switch c.Type {
	case oidText, oidVarchar:
		return c.Bytewise
	case oidInt2, oidInt4, oidInt8:
		return t.IsInteger() || t.Kind == types.Decimal
	case oidNumeric:
		scale := int((c.Modifier - 4) << 21 >> 21) // the lowest 11 bits, with a sign
		return t.IsInteger() && (c.Modifier < 0 || scale >= 0) ||
			t.Kind == types.Decimal && (c.Modifier < 0 || scale >= t.Scale)
	case oidTimestamp, oidTimestamptz:
		converted := !inUTC && (t.Kind == types.TimestampLTZ) != (c.Type == oidTimestamptz)
		return t.IsTimestamp() && !converted &&
			(c.Modifier < 0 || int(c.Modifier) >= min(t.Precision, microseconds))
	case oidDate:
		return t.Kind == types.Date
	case oidBool:
		return t.Kind == types.Boolean
	case oidBytea:
		return vector.ClassOf(t) == vector.Strings
	default:
		return false
	}
}

// ownKeys finds the records of a topic that the sink could neither replace nor delete.
type ownKeys struct {
	prepare     func() error // sets the next two, at the first record
	encoder     codec.Encoder
	partitionOf func(key []byte) int32
	written     []byte
}

func (t *topic) newOwnKeys(ctx context.Context, sink string) *ownKeys {
	k := new(ownKeys)
	k.prepare = func() error {
		spelling, err := t.spellingAfter(ctx, refill.FillingOf(ctx), sink)
		if err != nil {
			return fmt.Errorf("read how the job spells its keys: %w", err)
		}
		k.encoder = t.newKeyEncoder(spelling)
		useContext(ctx, k.encoder)
		k.partitionOf, err = sqlhooks.Kafka(&t.read).KeyPartitioner(ctx)
		return err
	}
	return k
}

// check compares a message with the last row of b, which was decoded from it.
func (k *ownKeys) check(m *kafka.RawMessage, b *vector.Batch) (err error) {
	const remedy = ", so a refill could neither replace nor delete the record: write to a new topic"
	if m.NoKey {
		return errors.New("it has no key" + remedy)
	}
	if k.partitionOf == nil {
		if err := k.prepare(); err != nil {
			return err
		}
	}
	if k.written, err = k.encoder.Append(k.written[:0], b, b.Len-1); err != nil {
		return err
	}
	if !bytes.Equal(k.written, m.Key) {
		return fmt.Errorf("the sink writes its key %.100q as %.100q"+remedy, m.Key, k.written)
	}
	if own := k.partitionOf(m.Key); own != m.Partition {
		return fmt.Errorf("the sink writes its key %.100q to partition %d"+remedy, m.Key, own)
	}
	return nil
}
