package icebergtable

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	ice "github.com/apache/iceberg-go"

	"github.com/flink-go/flink-go/internal/sql/connect"
)

// specOf returns the partition spec of a new table. Its fields get the names that Iceberg's library would give them.
func specOf(schema *ice.Schema, partitions []connect.Partition) (*ice.PartitionSpec, error) {
	var fields []ice.PartitionOption
	for _, p := range partitions {
		text, name := cmp.Or(p.Transform, "identity"), p.Column
		if p.Width > 0 {
			text += "[" + strconv.Itoa(p.Width) + "]"
		}
		if p.Transform != "" {
			name += "_" + strings.TrimSuffix(p.Transform, "ate")
		}
		transform, err := ice.ParseTransform(text)
		if err != nil {
			return nil, err
		}
		column, found := fieldNamed(schema.Fields(), p.Column)
		if _, isNested := column.Type.(ice.NestedType); !found || isNested || !transform.CanTransform(column.Type) {
			return nil, fmt.Errorf("PARTITIONED BY: the transform %s does not apply to the type of column `%s`", text, p.Column)
		}
		if _, taken := fieldNamed(schema.Fields(), name); taken && p.Transform != "" {
			name += "_partition"
		}
		fields = append(fields, ice.AddPartitionFieldBySourceID(column.ID, name, transform, schema, nil))
	}
	spec, err := ice.NewPartitionSpecOpts(fields...)
	if err != nil {
		return nil, fmt.Errorf("PARTITIONED BY: %w", err)
	}
	return &spec, nil
}

// partitionsOf is the reverse of specOf. It leaves out the fields of nested columns, and unknown transforms.
func partitionsOf(schema *ice.Schema, spec *ice.PartitionSpec) (all []connect.Partition) {
	columns := schema.Fields()
	for _, field := range spec.Fields() {
		column, found := fieldWithID(columns, field.SourceID())
		p := connect.Partition{Column: column.Name}
		switch transform := field.Transform.(type) {
		case ice.IdentityTransform:
		case ice.YearTransform, ice.MonthTransform, ice.DayTransform, ice.HourTransform:
			p.Transform = transform.String()
		case ice.BucketTransform:
			p.Transform, p.Width = "bucket", transform.NumBuckets
		case ice.TruncateTransform:
			p.Transform, p.Width = "truncate", transform.Width
		default:
			continue
		}
		if found {
			all = append(all, p)
		}
	}
	return all
}
