package postgres

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/shared/dbschema"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// The log has nothing about ALTER TABLE, so a source compares the catalog with what it remembers: at its start, before
// a snapshot, when the log describes a table, which it does before the first change after an ALTER TABLE, before it
// hands over rows whose types can change by themselves, and in monitor. The catalog is never behind the log.

// tableSchema is what a source has last seen of a table. It is never modified.
type tableSchema struct {
	Columns map[string]columnSchema `json:"columns"` // those that are read
	Files   []uint32                `json:"files"`   // of the table or its partitions
	Toast   uint32                  `json:"toast,omitempty"`
	Horizon uint32                  `json:"horizon"`       // all transactions before this one had ended
	Key     []string                `json:"key,omitempty"` // if all its columns are read
	// Partitions has those of a partitioned table by their OIDs.
	Partitions map[uint32]partitionSchema `json:"partitions,omitempty"`
}

type columnSchema struct {
	dbschema.Column
	Version uint32 `json:"version"`           // the xmin of its row in pg_attribute
	Default uint32 `json:"default,omitempty"` // the OID of its row in pg_attrdef
	Mutable bool   `json:"mutable,omitempty"` // ALTER TYPE can change the text of its values
	IsEnum  bool   `json:"isEnum,omitempty"`  // and not an array of one
	Exact   bool   `json:"exact,omitempty"`   // its collation tells all strings apart
	Collate string `json:"-"`
}

// schemaWatch has the schemas of a capture. Any goroutine may use it.
type schemaWatch struct {
	known    atomic.Pointer[[]*tableSchema] // by capture.tables; nil until prepare has compared them
	scanning atomic.Bool                    // the snapshot depends on the keys, also if the job does not read them

	mu   sync.Mutex // is held during a comparison
	conn *pgx.Conn  // of the feed's goroutine, or nil
}

func (w *schemaWatch) disconnect(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	closeConn(ctx, w.conn)
	w.conn = nil
}

// schemaQuery reads one state of the catalog, and takes no lock on the table. It follows each type through its domains
// and arrays, and then finds the user's types within it. The system column ctid gives a row to a table that has none of
// the names.
const schemaQuery = `SELECT coalesce(to_regclass($2) = c.oid, false), pg_snapshot_xmin(pg_current_snapshot())::xid,
		reltoastrelid, array(WITH RECURSIVE tree(oid) AS (SELECT $1::oid
				UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = oid)
			SELECT relfilenode FROM tree JOIN pg_class USING (oid) WHERE relfilenode <> 0),
		attname, attnum, a.xmin, coalesce((SELECT oid FROM pg_attrdef WHERE (adrelid, adnum) = (c.oid, attnum)), 0),
		format_type(atttypid, atttypmod), base, modifier, is_enum,
		coalesce(collisdeterministic, false), coalesce(collname, ''),
		(SELECT jsonb_object_agg(e.oid || '/' || e.xmin, enumlabel) FROM pg_enum e WHERE enumtypid = ANY (parts)),
		array(SELECT f.attnum FROM pg_type y JOIN pg_attribute f ON f.attrelid = typrelid
			WHERE y.oid = ANY (parts) AND f.attnum > 0 AND NOT f.attisdropped ORDER BY y.oid, 1)
	FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid LEFT JOIN pg_collation l ON l.oid = attcollation, LATERAL (
		WITH RECURSIVE chain(base, modifier, is_array, depth) AS (SELECT atttypid, atttypmod, false, 0 UNION ALL
			SELECT CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, greatest(modifier, typtypmod),
				is_array OR typtype <> 'd', depth + 1
			FROM chain JOIN pg_type ON oid = base WHERE typtype = 'd' OR typinput = 'array_in'::regproc)
		SELECT * FROM chain ORDER BY depth DESC LIMIT 1) resolved, LATERAL (
		WITH RECURSIVE part(oid) AS (SELECT base WHERE base >= 16384 UNION
			SELECT unnest(ARRAY[typbasetype, typelem, (SELECT rngsubtype FROM pg_range WHERE oid IN (rngtypid, rngmultitypid))]
				|| array(SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0))
			FROM part JOIN pg_type USING (oid))
		SELECT array_agg(oid) parts, NOT is_array AND EXISTS (SELECT FROM pg_enum WHERE enumtypid = base) is_enum
		FROM part) nested
	WHERE c.oid = $1 AND (attname = ANY ($3) OR attname = 'ctid')`

func readSchema(ctx context.Context, conn *pgx.Conn, t *table, columns []column) (*tableSchema, error) {
	s := &tableSchema{Columns: map[string]columnSchema{}}
	var (
		same           bool
		name, typeName string
		c              columnSchema
		base           uint32
		modifier       int
		fields         []int16
	)
	rows, _ := conn.Query(ctx, schemaQuery, t.oid, t.name, namesOf(columns))
	_, err := pgx.ForEachRow(rows, []any{
		&same, &s.Horizon, &s.Toast, &s.Files, &name, &c.ID, &c.Version, &c.Default, &typeName, &base, &modifier,
		&c.IsEnum, &c.Exact, &c.Collate, &c.Labels, &fields,
	}, func() error {
		if c.Type, c.Mutable = typeOf(typeName, base, modifier, fields), len(c.Labels)+len(fields) > 0; c.ID > 0 {
			s.Columns[name] = c
		}
		c = columnSchema{}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the columns: %w", err)
	}
	if !same {
		return nil, refusal("table %s was dropped, renamed or replaced: %s", t.name, dropSlot)
	}
	return s, nil
}

// typeOf takes a type that is neither a domain nor an array, with the numbers of its fields if it is composite.
func typeOf(name string, oid uint32, modifier int, fields []int16) dbschema.Type {
	const header, microseconds, scaleBits, scaleSign = 4, 6, 0x7ff, 0x400
	t := dbschema.Type{Name: name, Family: fmt.Sprint(oid)}
	switch limit := modifier - header; oid {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID:
		return dbschema.Integer(name, map[uint32]int{pgtype.Int2OID: 15, pgtype.Int4OID: 31, pgtype.Int8OID: 63}[oid])
	case pgtype.NumericOID:
		if modifier < 0 {
			return dbschema.Decimal(name, 2*dbschema.Unbounded-1, dbschema.Unbounded)
		}
		return dbschema.Decimal(name, limit>>16, (limit&scaleBits^scaleSign)-scaleSign)
	case pgtype.TextOID, pgtype.VarcharOID:
		if t.Family, t.Size = dbschema.Text, float64(limit); modifier < 0 {
			t.Size = dbschema.Unbounded
		}
	case pgtype.TimeOID, pgtype.TimetzOID, pgtype.TimestampOID, pgtype.TimestamptzOID:
		if t.Scale = modifier; modifier < 0 {
			t.Scale = microseconds
		}
	case pgtype.Float4OID, pgtype.Float8OID:
		t.Scale = dbschema.Unbounded
	default:
		if t.Family = fmt.Sprint(oid, modifier, fields); len(fields) > 0 {
			t.Name += fmt.Sprint(" with the attributes ", fields)
		}
	}
	return t
}

// rewrites reports whether ALTER COLUMN TYPE may have computed the values of a column. That replaces the column's row
// in the catalog, its default, all files and the TOAST table. VACUUM FULL, CLUSTER and TRUNCATE keep the latter.
func (s *tableSchema) rewrites(was *tableSchema, name string) bool {
	from, known := was.Columns[name]
	to := s.Columns[name]
	return known && from.Version != 0 && from.Version != to.Version &&
		(to.Default == 0 || to.Default != from.Default) && (s.Toast == 0 || s.Toast != was.Toast) &&
		!slices.ContainsFunc(s.Files, func(file uint32) bool { return slices.Contains(was.Files, file) })
}

// hasOlderRow looks for proof that ALTER TABLE has not rewritten a table since a transaction, because that makes all
// rows new ones. VACUUM FULL needs it, since it also updates the columns that were added with a default.
func hasOlderRow(ctx context.Context, conn *pgx.Conn, table string, horizon uint32) (found bool, _ error) {
	err := conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM (SELECT xmin FROM ONLY `+table+` LIMIT 100000) sample
		WHERE age(xmin) > age($1::xid))`, horizon).Scan(&found)
	if err != nil && sqlState(err) != noPrivilege {
		return false, fmt.Errorf("look for rows from before a rewrite: %w", err)
	}
	return found, nil
}

// judge returns the present schema of a table, unless the job must stop. was has no columns at the first time.
func (c *capture) judge(ctx context.Context, conn *pgx.Conn, t *table, was *tableSchema) (*tableSchema, error) {
	now, err := readSchema(ctx, conn, t, t.read())
	if err != nil {
		return nil, err
	}
	for i, column := range t.read() {
		reader, how := dbschema.Reader{}, dbschema.Converted
		if i < len(t.mapped) {
			reader = t.config.readerOf(i)
		} else if !c.watch.scanning.Load() || slices.Contains(t.mapped, column) {
			continue
		}
		if now.rewrites(was, column.Name) {
			if kept, err := hasOlderRow(ctx, conn, t.name, was.Horizon); err != nil {
				return nil, err
			} else if !kept {
				how = dbschema.Rewritten
			}
		}
		reader.AllowsUnlogged = t.config.allowsUnlogged
		verdict := dbschema.Compare(was.Columns[column.Name].Column, now.Columns[column.Name].Column, how, reader)
		if err := c.enforce(t, column, verdict); err != nil {
			return nil, err
		}
		if to := now.Columns[column.Name]; was.Columns[column.Name].Exact && !to.Exact {
			name := column.quoted() + " of table " + t.name
			if err := reader.CheckCollation(name, to.Collate, dropSlot.Job, c.allowUnlogged()); err != nil {
				return nil, stream.Permanent(err)
			}
		}
	}
	if now.Key = was.Key; was.Key != nil && !t.config.allowsUnlogged {
		rows, _ := conn.Query(ctx, uniqueKeysQuery, t.oid)
		unique, err := pgx.CollectRows(rows, pgx.RowTo[[]string])
		if err != nil {
			return nil, fmt.Errorf("read the keys: %w", err)
		}
		if err := dbschema.CheckKey(was.Key, unique, dropSlot.Job, c.allowUnlogged()); err != nil {
			return nil, refusal("table %s: %w", t.name, err)
		}
	}
	return now, c.judgePartitions(ctx, conn, t, was, now)
}

func (c *capture) allowUnlogged() string {
	return c.config.wording("pass AllowUnloggedChanges", "set 'scan.allow-unlogged-changes' = 'true'")
}

func (c *capture) enforce(t *table, column column, v dbschema.Verdict) error {
	name := column.quoted() + " of table " + t.name
	if err := v.Err(name, dropSlot.Job, c.allowUnlogged()); err != nil {
		return stream.Permanent(err)
	}
	if v.Reason != "" {
		c.log.Warn("column "+column.quoted()+" "+v.Reason, "table", t.name)
	}
	return nil
}

// trackTables compares the tables with the restored position, and records them in it.
func (c *capture) trackTables(ctx context.Context, conn *pgx.Conn) (err error) {
	c.watch.scanning.Store(c.at.Snapshot)
	known := make([]*tableSchema, len(c.tables))
	for i, t := range c.tables {
		state := &c.at.Tables[i]
		if state.Schema == nil {
			state.Schema = &tableSchema{Columns: map[string]columnSchema{}}
			for name, number := range state.Columns {
				state.Schema.Columns[name] = columnSchema{ID: number}
			}
			if state.Partitions != nil {
				state.Schema.Partitions = map[uint32]partitionSchema{}
			}
			for oid, file := range state.Partitions {
				state.Schema.Partitions[oid] = partitionSchema{File: file}
			}
		}
		if known[i], err = c.judge(ctx, conn, t, state.Schema); err != nil {
			return err
		}
		if known[i].Key = namesOf(t.key); slices.ContainsFunc(t.key, t.unmapped) {
			known[i].Key = nil
		}
		state.Schema, state.Columns, state.Partitions = known[i], nil, nil
	}
	c.watch.known.Store(&known)
	return nil
}

// compareSchemas compares those of some tables with the catalog, or of all. conn may be nil.
func (c *capture) compareSchemas(ctx context.Context, conn *pgx.Conn, only ...*table) error {
	for i, t := range c.tables {
		if c.watch.known.Load() == nil || only != nil && !slices.Contains(only, t) {
			continue
		}
		err := c.askCatalog(ctx, conn, func(ctx context.Context, conn *pgx.Conn) (err error) {
			known := slices.Clone(*c.watch.known.Load())
			if known[i], err = c.judge(ctx, conn, t, known[i]); err == nil {
				c.watch.known.Store(&known)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// askCatalog runs one question at a time. Without conn, it opens a session that lasts until monitor looks again.
func (c *capture) askCatalog(
	ctx context.Context, conn *pgx.Conn, ask func(context.Context, *pgx.Conn) error,
) (err error) {
	w := &c.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if conn == nil && w.conn == nil {
		if w.conn, err = c.config.connect(ctx, c.attempt.String()); err != nil {
			return err
		}
	}
	return ask(ctx, cmp.Or(conn, w.conn))
}

// awaitVisible waits until the catalog shows an ALTER TABLE in a transaction of the log. The server sends that
// before it makes it visible and releases its locks, and may wait long for a standby in between.
func (c *capture) awaitVisible(ctx context.Context, xid uint32) error {
	var locked bool
	isLocked := func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_locks x JOIN pg_locks r USING (virtualtransaction)
			WHERE x.transactionid = $1 AND x.granted AND r.mode = 'AccessExclusiveLock')`, xid).Scan(&locked)
	}
	for backoff := retry.NewBackoff(time.Millisecond, time.Second); ; {
		if err := c.askCatalog(ctx, nil, isLocked); err != nil || !locked {
			return err
		}
		if err := backoff.Wait(ctx); err != nil {
			return err
		}
	}
}

// recordSchemas puts the latest schemas into the position. Only a position that moves anyway gets them, so that an idle
// job needs no checkpoint for them.
func (c *capture) recordSchemas() {
	if known := c.watch.known.Load(); known != c.recorded {
		c.recorded, c.at.Tables = known, slices.Clone(c.at.Tables)
		for i, schema := range *known {
			c.at.Tables[i].Schema = schema
		}
	}
}

// checkBatch precedes the handover of rows. ALTER TYPE leaves no trace in the log, not even a description of the table.
func (c *capture) checkBatch(ctx context.Context, batch []row) error {
	for i, t := range c.tables {
		schema, place := (*c.watch.known.Load())[i], c.placeOf(t)
		isRead := func(r row) bool { return r.table == place && r.values != nil && r.op != Evict }
		mutable := slices.DeleteFunc(slices.Clone(t.mapped), func(c column) bool { return !schema.Columns[c.Name].Mutable })
		if len(mutable) == 0 || !slices.ContainsFunc(batch, isRead) {
			continue
		}
		var found *tableSchema // It has only those columns, so that a wide table costs no more.
		err := c.askCatalog(ctx, nil, func(ctx context.Context, conn *pgx.Conn) (err error) {
			found, err = readSchema(ctx, conn, t, mutable)
			return err
		})
		differs := func(c column) bool { return !reflect.DeepEqual(found.Columns[c.Name], schema.Columns[c.Name]) }
		if err == nil && slices.ContainsFunc(mutable, differs) {
			err = c.compareSchemas(ctx, nil, t)
		}
		if err != nil {
			return err
		}
		// A label that was added and renamed between two comparisons shows only in the rows.
		for at, column := range t.mapped {
			now := (*c.watch.known.Load())[i].Columns[column.Name]
			if !now.IsEnum || t.config.allowsUnlogged {
				continue
			}
			labels := slices.AppendSeq([]string{Unchanged}, maps.Values(now.Labels))
			for _, r := range batch {
				if isRead(r) && r.values[at] != nil && !slices.Contains(labels, string(r.values[at])) {
					reason := dbschema.LostLabel(string(r.values[at]))
					return c.enforce(t, column, dbschema.Verdict{Outcome: dbschema.Wrong, Reason: reason})
				}
			}
		}
	}
	return nil
}
