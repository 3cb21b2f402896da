package postgres

import (
	"context"
	"fmt"
	"reflect"

	"github.com/jackc/pgx/v5"
)

// Admission can refuse each new session, which it may first ask where it is.
type Admission func(ctx context.Context, identify func() (Identity, error)) error

// Identity says which table a name stands for in a session.
type Identity struct {
	// Database has the microsecond at which its server has started. The system identifier would not do, because a
	// server that was restored from a backup shares it with the original.
	Database string
	// Names has the schema and the name of the table, and of those of which it is a partition. It need not exist.
	Names [][]string
	// Reached has the tables that a write can change through views, rules, inheritance and cascading foreign keys.
	Reached [][]string
	// IsForeign says that one of those is a foreign table, whose server cannot be asked who it is.
	IsForeign bool
}

const (
	// The start time is a number, because the sessions that compare it may have different time zones.
	databaseQuery = `SELECT concat(extract(epoch FROM pg_postmaster_start_time()), ' ', current_database())`
	reachedTables = `WITH RECURSIVE reached(id) AS (SELECT to_regclass($1)::oid UNION SELECT next FROM reached, LATERAL (
		SELECT refobjid FROM pg_rewrite r JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = r.oid
			WHERE ev_class = id AND refclassid = 'pg_class'::regclass
		UNION ALL SELECT inhrelid FROM pg_inherits WHERE inhparent = id
		UNION ALL SELECT conrelid FROM pg_depend JOIN pg_constraint k ON classid = 'pg_constraint'::regclass AND objid = k.oid
			WHERE refclassid = 'pg_class'::regclass AND refobjid = id AND confrelid = id
				AND ARRAY[confdeltype, confupdtype] && '{c,n,d}') step(next)) `
	identityQuery = reachedTables + databaseQuery + `, array(
		SELECT ARRAY[nspname::text, relname::text] FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
			WHERE c.oid = ANY (to_regclass($1)::oid || array(SELECT relid::oid FROM pg_partition_ancestors(to_regclass($1))))
		UNION ALL SELECT parts FROM parse_ident(CASE WHEN to_regclass($1) IS NULL THEN $1 END, false) parts
			WHERE cardinality(parts) = 2), array(
		SELECT ARRAY[nspname::text, relname::text] FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
			WHERE c.oid = ANY (array(SELECT unnest(ARRAY[id, pg_partition_root(id)::oid]) FROM reached))
			AND relkind IN ('r', 'p') ORDER BY c.oid),
		EXISTS (SELECT FROM reached JOIN pg_foreign_table ON ftrelid = id)`
)

func identityOf(ctx context.Context, conn *pgx.Conn, table string) (id Identity, _ error) {
	err := conn.QueryRow(ctx, identityQuery, table).Scan(&id.Database, &id.Names, &id.Reached, &id.IsForeign)
	if err != nil {
		return id, fmt.Errorf("identify the server: %w", err)
	}
	return id, nil
}

// identityKey is that of the Identity with which a session was admitted, among the custom data of its connection.
const identityKey = "identity"

func (c *config) admitSession(ctx context.Context, conn *pgx.Conn) error {
	var id Identity
	err := c.admit(ctx, func() (_ Identity, err error) {
		id, err = identityOf(ctx, conn, c.table)
		return id, err
	})
	if err == nil {
		conn.PgConn().CustomData()[identityKey] = id
	}
	return err
}

// admitAgain repeats the admission if the table leads to others than it did, as after a new foreign key.
func (c *config) admitAgain(ctx context.Context, conn *pgx.Conn) error {
	id, err := identityOf(ctx, conn, c.table)
	if err != nil || reflect.DeepEqual(id, conn.PgConn().CustomData()[identityKey]) {
		return err
	}
	return c.admitSession(ctx, conn)
}

// IsIn reports whether a relation is in the Database of an Identity.
func (c Target) IsIn(ctx context.Context, database string) (bool, error) {
	row, err := c.Exec(ctx, databaseQuery)
	return err == nil && string(row[0]) == database, err
}
