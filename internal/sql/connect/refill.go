package connect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/kafka"
	"github.com/flink-go/flink-go/connectors/postgres"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/engine/sqlhooks"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Place is where the rows of a table are. Tables with different names are apart. Those with one name and different
// addresses may be the same, because a server can have several.
type Place struct {
	Name, Address string
	schema        string // "" unless the table's name has one
	brokers       bool   // Address is a list, of which one part is enough to find the same cluster
}

// Is reports whether two places are known to be the same.
func (p Place) Is(q Place) bool {
	shared := func(broker string) bool { return slices.Contains(splitList(q.Address, ","), broker) }
	return p == q || p.brokers && p.Name == q.Name && slices.ContainsFunc(splitList(p.Address, ","), shared)
}

// MayBe reports whether two places are not known to be apart.
func (p Place) MayBe(q Place) bool {
	return p.Name == q.Name && (p.schema == q.schema || p.schema == "" || q.schema == "")
}

// Connector returns the option 'connector', whose case does not count.
func (t *Table) Connector() string { return strings.ToLower(t.Options["connector"]) }

// HasRows reports whether the table of an append-only sink already has some.
func HasRows(ctx context.Context, t *Table) (bool, error) {
	c, _, err := open(t)
	if err != nil {
		return false, err
	}
	switch c := c.(type) {
	case inFiles:
		return hasFiles(c.files().path)
	case *topic:
		return sqlhooks.Kafka(&c.read).HasRecords(ctx)
	case *jdbc:
		r, _ := c.relation(nil)
		return sqlhooks.Postgres(r).HasRows(ctx)
	case *pipeline: // it keeps no history
		return false, nil
	default:
		return false, fmt.Errorf("the connector %s cannot be read back", t.Connector())
	}
}

// hasFiles leaves out the hidden files, which readers skip.
func hasFiles(location string) (found bool, err error) {
	if strings.Contains(location, "://") && !strings.HasPrefix(location, "file:") {
		return false, errors.New("only local directories are listed")
	}
	root := plainPath(location)
	err = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || err == nil && path == root {
			return nil
		}
		if err == nil && !e.IsDir() && strings.TrimLeft(e.Name(), "._") == e.Name() {
			found = true
			return fs.SkipAll
		}
		return err
	})
	return found, err
}

// PlaceOf returns the place of a table whose options are valid.
func PlaceOf(t *Table) Place {
	c, _, _ := open(t)
	server := func(d *database) string {
		return fmt.Sprint(d.settings["host"], ":", d.settings["port"], " ", d.name, " ", d.settings["options"],
			d.settings["search_path"])
	}
	switch c := c.(type) {
	case inFiles:
		path := plainPath(c.files().path)
		if absolute, err := filepath.Abs(path); err == nil && !strings.Contains(path, "://") {
			path = absolute
		}
		return Place{Name: "files " + strings.TrimSuffix(path, "/")}
	case *topic:
		name := strings.Join(slices.Sorted(slices.Values(c.read.Topics)), ";") + c.read.Pattern
		return Place{Name: "Kafka topic " + name, Address: t.Options["properties.bootstrap.servers"], brokers: true}
	case *jdbc:
		plain := func(name string) string { return strings.ToLower(strings.Trim(name, `". `)) }
		dot := strings.LastIndex(c.name, ".") + 1
		return Place{
			Name:    "PostgreSQL table " + plain(c.name[dot:]) + " of database " + c.settings["dbname"],
			Address: server(c.database) + " " + c.name, schema: plain(c.name[:dot]),
		}
	case *cdc:
		return Place{Name: "slot " + c.slot.name + " of database " + c.settings["dbname"], Address: server(c.database)}
	case *pipeline:
		return Place{Name: "topic " + c.topic}
	default: // any option may be the address
		return Place{Name: "a table of the connector " + t.Connector(), Address: fmt.Sprint(t.Options)}
	}
}

// Progress is what a checkpoint has of a source.
type Progress struct {
	Discovery []byte
	Positions map[string][][]byte // by split
}

// History is what a refill can read again of a source.
type History struct {
	What string // for people
	// Missing says what is no longer there, or returns "". progress returns that of the running job.
	Missing func(ctx context.Context, progress func() (Progress, error)) (string, error)
	// Exact says that a refill can find out whether it has read the same input as the running source.
	Exact bool
	// LatestOnly says that only the last row of each key is certain to be there.
	LatestOnly bool
	// Subscribed says that only a table which the job already reads has a history.
	Subscribed bool
	// Leaves says what a failed switch may leave behind if the table is new, and how to remove it.
	Leaves string
}

// HistoryOf fails for a table without a history.
func HistoryOf(t *Table) (History, error) {
	c, _, err := open(t)
	if err != nil {
		return History{}, err
	}
	h := History{Missing: func(context.Context, func() (Progress, error)) (string, error) { return "", nil }}
	switch c := c.(type) {
	case inFiles:
		h.What, h.Exact = "all its files", true
		h.Missing = func(_ context.Context, progress func() (Progress, error)) (string, error) {
			state, err := progress()
			if err != nil {
				return "", err
			}
			n, err := sqlhooks.ForgottenFiles(state.Discovery)
			if n == 0 {
				return "", err
			}
			return fmt.Sprintf("%d of the files that the job has read are gone or replaced", n), nil
		}
	case *topic:
		h.What, h.Exact, h.LatestOnly = "the records that Kafka has retained", true, c.upsert
		h.Missing = func(ctx context.Context, progress func() (Progress, error)) (string, error) {
			state, err := progress()
			if err != nil {
				return "", err
			}
			return sqlhooks.Kafka(&c.read).MissingHistory(ctx, state.Positions)
		}
	case *jdbc:
		h.What, h.Exact = "its current rows", true
	case *cdc:
		h.What, h.Exact, h.LatestOnly = "a new snapshot", c.slot.start == "snapshot", c.slot.start != "snapshot"
		if c.slot.start != "initial" && !h.Exact {
			return h, fmt.Errorf("it starts at '%s', and PostgreSQL no longer has those changes: set 'scan.startup.mode' "+
				"to 'initial'", c.slot.start)
		}
		if !h.Exact {
			h.Leaves = fmt.Sprintf("the replication slot %s, which holds back the WAL: if no job uses it, run "+
				"SELECT pg_drop_replication_slot('%[1]s') on %s", c.slot.name, c.settings["host"])
		}
		if !h.Exact && (c.changes == InsertOnly || len(c.skipped) > 0 ||
			slices.ContainsFunc(c.Columns, func(c Column) bool { return metadataOfChange.MatchString(c.Metadata) })) {
			h.Missing = func(context.Context, func() (Progress, error)) (string, error) {
				return "the table's rows depend on single changes, which a snapshot does not have", nil
			}
		}
	case *pipeline:
		h.What, h.Subscribed, h.LatestOnly = "a snapshot of the topic", true, true
		if c.snapshot {
			return h, fmt.Errorf("topic %s is read once, which a refill cannot repeat", c.topic)
		}
		if c.changes() != Upsert {
			return h, fmt.Errorf("topic %s has no primary key, so its publisher keeps no history", c.topic)
		}
	default:
		return h, fmt.Errorf("the connector %s has no history", t.Options["connector"])
	}
	return h, nil
}

// KeySpelling returns all that decides how a keyed sink tells its rows apart, if it cannot delete rows that were
// written with another.
func KeySpelling(t *Table) string {
	if t.Connector() == "jdbc" {
		return ""
	}
	var parts []string
	for _, name := range t.PrimaryKey {
		typ := t.Columns[t.columnIndex(name)].Type
		parts = append(parts, name, typ.WithNotNull(false).String())
		if typ.Kind == types.TimestampLTZ {
			parts = append(parts, t.Zone.String())
		}
	}
	for _, key := range slices.Sorted(maps.Keys(t.Options)) {
		if strings.HasPrefix(key, "key.") {
			parts = append(parts, key, t.Options[key])
		}
	}
	return strings.Join(parts, " ")
}

// Differs is the kind of a row of OpenPresent that may have other values than it shows. Only its key counts.
const Differs = vector.UpdateAfter

// OpenPresent returns a bounded source of the rows that the table of a keyed sink has. A later row of a key replaces an
// earlier one. sink is the UID of that sink.
func OpenPresent(t *Table, sink string) (stream.Source[vector.Batch], error) {
	c, _, err := open(t)
	switch c := c.(type) {
	case *jdbc:
		return c.present()
	case *topic:
		return c.present(sink)
	default:
		if err == nil {
			err = fmt.Errorf("the connector %s cannot be read back, so its differences are unknown", t.Options["connector"])
		}
		return stream.Source[vector.Batch]{}, err
	}
}

func (j *jdbc) present() (stream.Source[vector.Batch], error) {
	if len(j.Omitted) > 0 {
		return stream.Source[vector.Batch]{}, fmt.Errorf("the INSERT leaves out column `%s`, so the rows are not its "+
			"own: declare a table with only the columns that it writes", j.Omitted[0])
	}
	r, fields := j.relation(j.all())
	for i := range fields {
		if t := &fields[i].Type; t.IsTimestamp() || t.Kind == types.Time {
			t.Precision = 6
		}
	}
	return postgres.TableBatches(r, func() postgres.BatchDecoder[vector.Batch] {
		return &presentRows{changeDecoder{
			rowParser: rowParser{pgText{zone: j.Zone}, fields}, table: &cdc{database: j.database}, batch: j.newBatch(j.all()),
		}}
	}), nil
}

// paddedText is the OID of char(n).
const paddedText = 1042

// presentRows decodes the rows of a PostgreSQL table that a refill compares.
type presentRows struct{ changeDecoder }

func (d *presentRows) Add(r *postgres.TextRow) (full bool, err error) {
	if d.taken {
		d.batch.Reset()
		d.taken = false
	}
	op := vector.Insert
	d.after = d.after[:0]
	for i, text := range r.Values {
		f, x := &d.fields[i], vector.Value{Null: true}
		isKey := slices.Contains(d.table.PrimaryKey, f.Name)
		if isKey && text != nil && r.Types[i] == paddedText { // or the row would be deleted and inserted again
			text = bytes.TrimRight(text, " ")
		}
		if text != nil {
			x, err = d.parse(&f.Type, string(text), r.Types[i])
		}
		exact := err == nil && (text == nil || d.keepsAll(&f.Type, x, string(text), r.Types[i]))
		if isKey && (!exact || x.Null) {
			return false, stream.Permanent(fmt.Errorf("the key `%s` = %.100q does not fit the type %s, so the row "+
				"could not be deleted: delete it, or write to a new table", f.Name, text, f.Type))
		}
		err = nil
		if !exact {
			op, x = Differs, vector.Value{Null: true}
		}
		d.after = append(d.after, x)
	}
	for i, x := range d.after {
		d.batch.Columns[d.fields[i].Column].Append(x)
	}
	d.batch.EndRow(op)
	return d.batch.Len >= d.table.BatchRows, nil
}

// keepsAll reports whether a value has all that its text says. Numbers are rounded to their type when they are parsed.
func (d *presentRows) keepsAll(t *types.Type, x vector.Value, text string, oid uint32) bool {
	if t.Kind != types.Decimal && t.Kind != types.Float && !t.IsNested() {
		return true
	}
	trimmed := func(number string) string {
		if !strings.Contains(number, ".") || strings.ContainsAny(number, "eE") {
			return number
		}
		return strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
	}
	written, err := d.format(t, x, oid)
	return err == nil && trimmed(written) == trimmed(text)
}

func (t *topic) present(sink string) (stream.Source[vector.Batch], error) {
	if len(t.read.Topics) != 1 {
		return stream.Source[vector.Batch]{}, errors.New("it writes to several topics")
	}
	config := kafka.SourceConfig{Cluster: t.read.Cluster, Topics: t.read.Topics, Stop: kafka.Latest()}
	sqlhooks.Kafka(&config).ReadAs(sqlhooks.Target)
	return kafka.ReadBatches(config, kafka.BatchFormat[vector.Batch]{
		MaxRows:    t.BatchRows,
		NewDecoder: func() kafka.BatchDecoder[vector.Batch] { return t.newPresentMessages(sink) },
	}), nil
}

func (t *topic) newPresentMessages(sink string) *presentMessages {
	return &presentMessages{
		messageDecoder: t.newDecoder(t.all()), sink: sink, encoder: t.value.NewEncoder(t.fields(t.all(), t.onlyInKey)),
	}
}

// presentMessages decodes the records of a Kafka topic that a refill compares.
type presentMessages struct {
	*messageDecoder
	sink    string
	encoder codec.Encoder
	written []byte
	keys    *ownKeys // only before the switch, where a failure leaves the old version running
}

func (d *presentMessages) UseContext(ctx context.Context) {
	useContext(ctx, d.key, d.value, d.encoder)
	if refill.FillingOf(ctx) != nil {
		d.keys = d.table.newOwnKeys(ctx, d.sink)
	}
}

func (d *presentMessages) Add(m *kafka.RawMessage) (int, error) {
	rows, err := d.compare(m)
	if err == nil && d.keys != nil {
		err = d.keys.check(m, d.batch) // the row stays in the batch, but the job ends
	}
	return rows, err
}

// compare marks a row whose value the sink would write with other bytes, or that does not fit the table any more.
func (d *presentMessages) compare(m *kafka.RawMessage) (int, error) {
	b, before := d.batch, d.batch.Len
	rows, err := d.messageDecoder.Add(m)
	switch {
	case m.Tombstone:
		return rows, err
	case err != nil || rows == before:
		key := *m
		key.Tombstone, key.Value = true, nil
		if rows, err = d.messageDecoder.Add(&key); err != nil {
			return rows, err
		}
	default:
		if d.written, err = d.encoder.Append(d.written[:0], b, rows-1); err == nil && bytes.Equal(d.written, m.Value) {
			return rows, nil
		}
	}
	for len(b.Ops) < rows {
		b.Ops = append(b.Ops, vector.Insert)
	}
	b.Ops[rows-1] = Differs
	return rows, nil
}
