package icebergtable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/iceberg"
	"github.com/flink-go/flink-go/internal/connector/shared/mirrortable"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sql/types"
)

func init() { mirrortable.Targets[connectorName] = newMirrorTarget }

func newMirrorTarget(options map[string]string) (*mirrortable.Target, error) {
	server, common := map[string]string{}, map[string]string{}
	for key, value := range options {
		if name, ok := strings.CutPrefix(key, "table.properties."); ok {
			common[name] = value
		} else if key == "catalog.properties.type" {
			server["catalog-type"] = value
		} else if name, ok := strings.CutPrefix(key, "catalog.properties."); ok {
			server[name] = value
		}
	}
	all := option.NewReader(server)
	readServer(all.Use(serverOptions, ""))
	const intervalKey = "sink.commit-interval"
	spacing := map[string]string{intervalKey: cmp.Or(options[intervalKey], "0 s")}
	interval := option.NewReader(spacing).Use(sinkOptions, "").Duration(intervalKey) // The tables refuse a wrong one.
	partitions, err := parsePartitions(options["partition.key"])
	table := func(name, _ []string, properties map[string]string) (map[string]string, error) {
		if len(name) != 2 {
			return nil, errors.New("an Iceberg table has a name of two parts")
		}
		all := maps.Clone(common)
		maps.Copy(all, properties)
		for key := range all {
			if !isProperty(key) {
				return nil, option.Errorf(key, "a mirror does not set the table property %s, only %s", key,
					strings.Join(propertyKeys, ", "))
			}
		}
		maps.Copy(all, server)
		maps.Copy(all, spacing)
		all["connector"], all["catalog-database"], all["catalog-table"] = connectorName, name[0], name[1]
		return all, nil
	}
	widens := func(from, to types.Type) bool {
		was, unfit := schemaOf([]types.Field{{Name: "c", Type: from}}, nil)
		next, err := schemaOf([]types.Field{{Name: "c", Type: to}}, nil)
		return unfit == nil && err == nil && iceberg.CheckEvolution(was, next) == nil
	}
	return &mirrortable.Target{
		Options: table, Widens: widens, ReplacesRows: true, CommitInterval: interval,
		Partitions: func(name string) []connect.Partition { return partitions[name] },
	}, cmp.Or(mirrortable.Only(options, "catalog.properties.*", "table.properties.*", "partition.key", intervalKey),
		err, all.FinishAs("catalog.properties"))
}

// parsePartitions reads a text such as db.a:id,day(at);db.b:bucket[10](id).
func parsePartitions(text string) (map[string][]connect.Partition, error) {
	all := map[string][]connect.Partition{}
	transform := regexp.MustCompile(`^(year|month|day|hour|bucket|truncate)(?:\[(\d+)\])?\((.+)\)$`)
	for _, entry := range option.SplitList(text, ";") {
		table, items, ok := strings.Cut(entry, ":")
		if !ok {
			return nil, option.Errorf("partition.key",
				"the option partition.key must be such as db.a:id,day(at);db.b:bucket[10](id)")
		}
		for _, item := range option.SplitList(items, ",") {
			p := connect.Partition{Column: item}
			if parts := transform.FindStringSubmatch(item); parts != nil {
				p.Transform, p.Column = parts[1], parts[3]
				p.Width, _ = strconv.Atoi(parts[2]) // The table refuses one that is missing.
			}
			all[table] = append(all[table], p)
		}
	}
	return all, nil
}

// Stored implements mirrortable.Table.
func (t *table) Stored(ctx context.Context) ([]types.Field, []string, error) {
	columns, key, err := t.Describe(ctx)
	if errors.Is(err, connect.ErrMissing) {
		return nil, nil, nil
	}
	return columns, key, err
}

// Create implements mirrortable.Table.
func (t *table) Create(ctx context.Context) (err error) {
	d := iceberg.Definition{Properties: map[string]string{"write.metadata.delete-after-commit.enabled": "true"}}
	maps.Copy(d.Properties, t.properties)
	if d.Schema, err = t.newSchema(); err == nil {
		d.Spec, err = t.spec(d.Schema)
	}
	if err != nil {
		return err
	}
	return t.server.visit(func(client *iceberg.Catalog) error {
		name := t.qualified()
		if _, err := client.Namespace(ctx, name.Namespace); errors.Is(err, iceberg.ErrNotFound) {
			_ = client.CreateNamespace(ctx, name.Namespace, nil) // Another table may be faster, so Create decides.
		}
		_, err := client.Create(ctx, name, d)
		return err
	})
}

// Drop implements mirrortable.Table. By default it leaves the files, from which the table could be registered again.
func (t *table) Drop(ctx context.Context) error {
	purges := t.server.purges && t.Options["drop.purge"] != ""
	return t.server.visit(func(client *iceberg.Catalog) error { return client.Drop(ctx, t.qualified(), purges) })
}

const mirrorProperty = ledgerPrefix + "mirror"

func (t *table) withLoaded(ctx context.Context, use func(*iceberg.Table) error) error {
	return t.server.visit(func(client *iceberg.Catalog) error {
		loaded, err := client.Load(ctx, t.qualified())
		if err != nil {
			return err
		}
		return use(loaded)
	})
}

// Comment implements mirrortable.Table.
func (t *table) Comment(ctx context.Context) (text string, err error) {
	err = t.withLoaded(ctx, func(loaded *iceberg.Table) error { text = loaded.Properties[mirrorProperty]; return nil })
	return text, err
}

// SetComment implements mirrortable.Table.
func (t *table) SetComment(ctx context.Context, text string) error {
	return t.withLoaded(ctx, func(loaded *iceberg.Table) error {
		_, err := loaded.SetProperties(ctx, map[string]string{mirrorProperty: text}, nil)
		return err
	})
}

// Alter implements mirrortable.Table.
func (t *table) Alter(ctx context.Context, old string, next *types.Field) error {
	return t.withLoaded(ctx, func(loaded *iceberg.Table) error {
		columns, _, err := columnsOf(loaded.Schema())
		after := slices.Clone(columns)
		switch i := slices.IndexFunc(columns, func(c types.Field) bool { return c.Name == old }); {
		case err != nil:
			return err
		case old == "":
			after = append(after, *next)
		case i < 0:
			return fmt.Errorf("its column `%s` is gone", old)
		case next == nil:
			after = slices.Delete(after, i, i+1)
		default:
			after[i] = types.Field{Name: next.Name, Type: next.Type.WithNotNull(columns[i].Type.NotNull)}
		}
		was, unfit := schemaOf(columns, nil)
		wanted, err := schemaOf(after, nil)
		if err = cmp.Or(unfit, err); err == nil {
			_, err = loaded.Evolve(ctx, was, wanted)
		}
		return err
	})
}
