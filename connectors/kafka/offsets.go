package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/api/stream"
)

// Offsets says where a source starts or stops in each partition.
type Offsets struct {
	kind   offsetsKind
	millis int64
	exact  map[Partition]int64
}

type offsetsKind int

const (
	unset offsetsKind = iota
	earliest
	latest
	committed
	timestamp
	exact
)

// Earliest is the oldest record that the broker still has.
func Earliest() Offsets { return Offsets{kind: earliest} }

// Latest is the end of each partition when the job starts.
func Latest() Offsets { return Offsets{kind: latest} }

// Committed is what SourceConfig.Group has committed, or Earliest for a partition without a commit.
func Committed() Offsets { return Offsets{kind: committed} }

// Timestamp is the first record whose timestamp is t or later, or Latest if there is none.
func Timestamp(t time.Time) Offsets { return Offsets{kind: timestamp, millis: max(t.UnixMilli(), 0)} }

// Exact is the given offsets. Other partitions start at Earliest and stop at Latest.
func Exact(offsets map[Partition]int64) Offsets {
	return Offsets{kind: exact, exact: maps.Clone(offsets)}
}

func (o Offsets) faults(field, group string) (faults []string) {
	if o.kind == committed && group == "" {
		faults = append(faults, field+" is Committed, which needs Group")
	}
	for p, offset := range o.exact {
		if offset < 0 {
			faults = append(faults, fmt.Sprintf("%s has the negative offset %d for %v", field, offset, p))
		}
	}
	slices.Sort(faults)
	return faults
}

// resolve looks the offsets up. Partitions that are missing from the result are at Earliest.
func (o Offsets) resolve(
	ctx context.Context, c *kgo.Client, config *SourceConfig, partitions []Partition,
) (map[Partition]int64, error) {
	switch o.kind {
	case latest:
		return listOffsets(ctx, c, partitions, logEnd, config.isolation())
	case committed:
		return committedOffsets(ctx, c, config.Group, partitions)
	case timestamp:
		// The end is listed first, so that a record that arrives between the two requests is not skipped.
		offsets, endErr := listOffsets(ctx, c, partitions, logEnd, config.isolation())
		found, err := listOffsets(ctx, c, partitions, o.millis, config.isolation())
		for p, offset := range found {
			if offset >= 0 {
				offsets[p] = offset
			}
		}
		return offsets, cmp.Or(endErr, err)
	case exact:
		for p := range o.exact {
			if !slices.Contains(partitions, p) {
				return nil, stream.Permanent(fmt.Errorf("an offset is given for %v, which the source does not read", p))
			}
		}
		return o.exact, nil
	default:
		return nil, nil
	}
}
