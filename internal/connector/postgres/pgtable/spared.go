package pgtable

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/postgres"
	"github.com/flink-go/flink-go/internal/sql/connect"
)

func (d *database) spare(all []*connect.Captured) { d.Spared = all }

// mirrorsPostgres reports whether the table is a mirror's target that could be in the database of its source.
func (d *database) mirrorsPostgres() bool {
	return slices.ContainsFunc(d.Spared, func(captured *connect.Captured) bool {
		_, ok := captured.Source.(*cdc)
		return ok && captured.Selects != nil
	})
}

// admit refuses a session in which the table is one that the job captures. A mirror deletes rows by itself, so its
// table must not lead to a captured one either.
func (d *database) admit(ctx context.Context, identify func() (postgres.Identity, error)) error {
	identify = sync.OnceValues(identify)
	for _, captured := range d.Spared {
		source, ok := captured.Source.(*cdc)
		if !ok || source.slot.start == "snapshot" {
			continue
		}
		id, err := identify()
		names := id.Names
		if captured.Selects != nil {
			if id.IsForeign {
				return stream.Refused(fmt.Errorf("%w if this foreign table leads there, which cannot be checked: %s",
					connect.ErrOwnSource, captured.Remedy))
			}
			names = slices.Concat(names, id.Reached)
		}
		i := slices.IndexFunc(names, func(name []string) bool {
			if captured.Selects != nil {
				return captured.Selects(name[0], name[1])
			}
			return name[0] == source.schema && name[1] == source.table
		})
		if err == nil && i >= 0 {
			r, _ := source.relation(nil)
			table := strings.Join(names[i], ".")
			if i >= len(id.Names) {
				table += " (reached through a view, rule, inheritance or foreign key)"
			}
			err = captured.Admit(id.Database, table, func() (bool, error) {
				return postgres.TargetOf(r).IsIn(ctx, id.Database)
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
