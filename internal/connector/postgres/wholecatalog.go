package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
)

// fingerprint has all of a table by which a migration can change its rows, or keep them from the log.
type fingerprint struct {
	OID     uint32 `json:"oid"`
	Storage string `json:"storage"`
	// Columns also has the dropped ones. One that ends with "!" may have a value in rows that are older than itself.
	Columns   []string `json:"columns"`
	Published string   `json:"published"`
	// Parts is empty unless it is partitioned. A partition gets another item when it is truncated, rewritten or attached.
	// Storage then changes too.
	Parts []string `json:"parts,omitempty"`
}

// gainsEmptyColumns reports whether that is the only difference to an earlier fingerprint, if there is any.
func (f *fingerprint) gainsEmptyColumns(was *fingerprint) bool {
	n := len(was.Columns)
	return f.OID == was.OID && f.Storage == was.Storage && f.Published == was.Published && len(f.Columns) >= n &&
		slices.Equal(f.Columns[:n], was.Columns) &&
		!slices.ContainsFunc(f.Columns[n:], func(c string) bool { return strings.HasSuffix(c, "!") })
}

func (f *fingerprint) equal(g *fingerprint) bool {
	return len(f.Columns) == len(g.Columns) && f.gainsEmptyColumns(g)
}

// wholeTable is the Detail of a dblog.Definition.
type wholeTable struct {
	Fingerprint fingerprint `json:"fingerprint"`
	Columns     []Column    `json:"columns"` // without the generated ones, which the log lacks
	Generated   []string    `json:"generated,omitempty"`
	// Original is the number of the first columns. Later ones were added empty, so the log may have rows without them.
	Original int `json:"original"`
}

// ColumnsIn returns those of a table that a feed has described.
func ColumnsIn(t *dblog.Definition) ([]Column, error) {
	var detail wholeTable
	err := json.Unmarshal(t.Detail, &detail)
	return detail.Columns, err
}

// These queries take no locks, so a migration does not hold them up. The length of a varchar changes no value.
const (
	tablesQuery = `SELECT c.oid, nspname, relname, coalesce(pg_partition_root(c.oid)::oid, c.oid),
		greatest(reltuples, 0)::int8
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND nspname NOT IN ('pg_catalog', 'information_schema')
			AND $1::oid IN (0, c.oid) ORDER BY 2, 3`
	fingerprintQuery = `SELECT c.oid, md5(concat_ws(' ', c.oid::regclass, relpersistence, relreplident, relrowsecurity,
			array(SELECT concat(relfilenode, relreplident) FROM pg_class WHERE oid = ANY (parts) ORDER BY 1),
			array(SELECT xmin::text FROM pg_inherits WHERE inhparent = ANY (parts) ORDER BY 1),
			array(SELECT concat(indkey, indisprimary, indisreplident, indimmediate) FROM pg_index
				WHERE indrelid = c.oid AND (indisprimary OR indisreplident OR indisunique AND NOT EXISTS (
					SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary)) ORDER BY 1))),
			array(SELECT left(md5(concat_ws(' ', attname, attgenerated,
					CASE WHEN atttypid NOT IN (25, 1043) THEN format_type(atttypid, atttypmod) END,
					array(SELECT enumlabel FROM pg_enum WHERE enumtypid IN (t.oid, typelem, typbasetype) ORDER BY oid),
					array(SELECT attname FROM pg_attribute WHERE attrelid = typrelid ORDER BY attnum))), 12) ||
					CASE WHEN atthasmissing OR attisdropped OR c.relkind = 'p' AND EXISTS (SELECT FROM pg_attribute
						WHERE attrelid = ANY (parts) AND attname = a.attname AND atthasmissing) THEN '!' ELSE '' END
				FROM pg_attribute a LEFT JOIN pg_type t ON t.oid = atttypid
				WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum),
			coalesce((SELECT concat_ws(' ', p.oid, p.xmin, (SELECT oid FROM pg_publication_rel
				WHERE (prrelid, prpubid) = (c.oid, p.oid))) FROM pg_publication p WHERE pubname = $2), ''),
			array(SELECT concat_ws(' ', k.oid, k.relfilenode, i.xmin) FROM pg_class k
				LEFT JOIN pg_inherits i ON inhrelid = k.oid WHERE c.relkind = 'p' AND k.oid = ANY (parts))
		FROM pg_class c, LATERAL (WITH RECURSIVE tree(oid) AS (SELECT c.oid
			UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = oid) SELECT array_agg(oid) FROM tree) f(parts)
		WHERE c.oid = ANY ($1)`
)

// listed is a table as the catalog has it now.
type listed struct {
	dblog.Definition
	detail wholeTable
	table  *table // nil until it is described
	root   uint32
}

// listTables returns the selected tables, or only the one with an OID. A partition is part of its selected root.
func (c *config) listTables(
	ctx context.Context, conn *pgx.Conn, selects func(dblog.Name) bool, only uint32,
) (all []*listed, _ error) {
	var next listed
	selected := map[uint32]bool{}
	rows, _ := conn.Query(ctx, tablesQuery, only)
	_, err := pgx.ForEachRow(rows, []any{&next.detail.Fingerprint.OID, &next.Schema, &next.Table, &next.root, &next.Rows},
		func() error {
			if selects(next.Name) {
				all, selected[next.detail.Fingerprint.OID] = append(all, new(next)), true
			}
			return nil
		})
	if err != nil {
		return nil, fmt.Errorf("list the tables: %w", err)
	}
	all = slices.DeleteFunc(all, func(l *listed) bool { return l.root != l.detail.Fingerprint.OID && selected[l.root] })
	prints, err := c.fingerprints(ctx, conn, all)
	for _, l := range all {
		if f := prints[l.detail.Fingerprint.OID]; f != nil {
			l.detail.Fingerprint = *f
		}
	}
	return all, err
}

func (c *config) fingerprints(ctx context.Context, conn *pgx.Conn, tables []*listed) (map[uint32]*fingerprint, error) {
	var ids []uint32
	for _, l := range tables {
		ids = append(ids, l.detail.Fingerprint.OID)
	}
	all, f := map[uint32]*fingerprint{}, fingerprint{}
	rows, _ := conn.Query(ctx, fingerprintQuery, ids, c.publication)
	_, err := pgx.ForEachRow(rows, []any{&f.OID, &f.Storage, &f.Columns, &f.Published, &f.Parts}, func() error {
		all[f.OID], f = new(f), fingerprint{}
		return nil
	})
	return all, err
}

// describeListed finds the columns and the key of a table, or its Problem.
func (c *config) describeListed(ctx context.Context, conn *pgx.Conn, l *listed) (err error) {
	r := Relation{DSN: c.lateDSN, Table: pgx.Identifier{l.Schema, l.Table}.Sanitize(), KeepsRows: true}
	t, err := describe(ctx, conn, newRelationConfig[TableOption](r, nil))
	var columns []Column
	switch {
	case err != nil:
	case l.root != t.oid:
		err = refusal("it is a partition: select its table")
	case len(t.key) == 0 && (t.kind == "p" || !t.parent):
		err = refusal("it has no primary key, or a DEFERRABLE one: add another, or a unique index of NOT NULL columns")
	default:
		err = checkCapturable(t)
	}
	if err == nil && t.kind == "p" {
		err = checkPartitions(ctx, conn, t)
	}
	if err == nil {
		columns, l.Key, err = t.columns(ctx, conn)
		l.table, l.WholeRows = t, t.identity == "f"
	}
	for _, column := range columns {
		if column.Generated {
			l.detail.Generated = append(l.detail.Generated, column.Name)
		} else {
			l.detail.Columns = append(l.detail.Columns, column)
		}
	}
	l.detail.Original = len(l.detail.Columns)
	return l.blame(err)
}

// blame makes an error the Problem of the table, unless it is that of the session or of a lock.
func (l *listed) blame(err error) error {
	if stream.IsPermanent(err) || errors.Is(err, pgx.ErrNoRows) || strings.HasPrefix(sqlState(err), "42") {
		l.Problem, l.table = err.Error(), nil
		return nil
	}
	return err
}

func (l *listed) described() *dblog.Definition {
	t := l.Definition
	t.Detail, _ = json.Marshal(l.detail) // Its fields always marshal.
	return &t
}

// Exec runs statements, and returns the first row of the last one, if there is any.
func (c Target) Exec(ctx context.Context, sql string) (row [][]byte, err error) {
	conn, err := c.connect(ctx, tableApplication)
	if err != nil {
		return nil, c.failed(err)
	}
	defer closeConn(ctx, conn)
	results, err := conn.PgConn().Exec(ctx, sql).ReadAll()
	if err == nil && len(results[len(results)-1].Rows) > 0 {
		row = results[len(results)-1].Rows[0]
	}
	return row, c.failed(err)
}
