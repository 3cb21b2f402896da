package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
)

const startOver = "restore a later checkpoint, or start without state and with an empty target for a new snapshot"

// prepare checks the table and the restored position. For a source that has not begun, it creates the publication and
// the slot if they are missing, and sets the position.
func (c *capture) prepare(ctx context.Context) (created bool, err error) {
	conn, err := connect(ctx, c.config.dsn, c.attempt.String())
	if err != nil {
		return false, err
	}
	defer closeConn(ctx, conn)
	if err := c.attempt.fence(ctx, conn, 1, "slot "+c.config.slot); err != nil {
		return false, err
	}
	if c.table, err = describe(ctx, conn, c.config); err != nil {
		return false, err
	}
	if err := checkCapturable(ctx, conn, c.table); err != nil {
		return false, err
	}
	replication, err := connectReplication(ctx, c.config.dsn, c.attempt.String())
	if err != nil {
		return false, err
	}
	defer closeConn(ctx, replication)
	system, err := pglogrepl.IdentifySystem(ctx, replication.PgConn())
	if err != nil {
		return false, err
	}
	restored := c.at.LSN != 0
	switch {
	case !restored:
	case c.at.System != system.SystemID || c.at.LSN > system.XLogPos:
		return false, refusal("the state is from another server, or the server has lost WAL: %s", startOver)
	case c.at.Table != c.table.oid:
		return false, refusal("the state is from another table, or the table was dropped and created: %s", startOver)
	case len(c.at.Key) > 0 && len(c.at.Key) != len(c.table.key):
		return false, refusal("the key has changed during the snapshot: %s", startOver)
	}
	lsn, err := c.slotPosition(ctx, conn)
	if err != nil {
		return false, err
	}
	if err := c.ensurePublication(ctx, conn, lsn != 0); err != nil || restored {
		return false, err
	}
	if created = lsn == 0; created {
		c.log.Info("creating the replication slot, which waits for open transactions", "slot", c.config.slot)
		err := conn.QueryRow(ctx, `SELECT lsn::text FROM pg_create_logical_replication_slot($1, 'pgoutput')`,
			c.config.slot).Scan(&lsn)
		if err != nil {
			return false, fmt.Errorf("create slot %s: %w", c.config.slot, err)
		}
	}
	c.at = position{System: system.SystemID, Table: c.table.oid, LSN: lsn, Snapshot: !c.config.skipSnapshot}
	return created, nil
}

// checkCapturable refuses a table whose changes would be incomplete. It precedes the creation of the publication, which
// makes updates of a table without replica identity fail.
func checkCapturable(ctx context.Context, conn *pgx.Conn, t *table) error {
	var level string
	if err := conn.QueryRow(ctx, `SHOW wal_level`).Scan(&level); err != nil {
		return err
	}
	full := fmt.Sprintf("run ALTER TABLE %s REPLICA IDENTITY FULL", t.name)
	switch {
	case level != "logical":
		return refusal("wal_level is %s: set it to logical and restart the server", level)
	case t.kind != "r" || t.parent:
		return refusal("only plain tables can be captured: capture each partition or underlying table")
	case len(t.key) == 0:
		return refusal("change capture needs a primary key that is not deferrable")
	case !t.keyIsIdentity:
		return refusal("its replica identity is not its key: %s", full)
	}
	for _, c := range t.read() {
		switch {
		case c.Generated:
			return refusal(`generated column %s is not replicated: tag its field with db:"-"`, c.quoted())
		case c.Toastable && t.identity != "f" && !slices.Contains(t.key, c):
			return refusal("updates would omit large unchanged (TOASTed) values of column %s: %s", c.quoted(), full)
		}
	}
	return nil
}

// slotPosition returns the confirmed position of the slot, 0 if there is no slot. It fails if the slot no longer has
// the changes after c.at, which the server would skip silently.
func (c *capture) slotPosition(ctx context.Context, conn *pgx.Conn) (lsn pglogrepl.LSN, err error) {
	slot := c.config.slot
	var usable, lost bool
	err = conn.QueryRow(ctx, `SELECT coalesce(confirmed_flush_lsn, '0/0')::text,
			coalesce(plugin = 'pgoutput' AND database = current_database(), false), coalesce(wal_status = 'lost', false)
		FROM pg_replication_slots WHERE slot_name = $1`, slot).Scan(&lsn, &usable, &lost)
	switch missing := errors.Is(err, pgx.ErrNoRows); {
	case missing && c.at.LSN == 0:
		return 0, nil
	case missing:
		return 0, refusal("slot %s is missing, so the changes after %s are lost: %s", slot, c.at.LSN, startOver)
	case err != nil:
		return 0, fmt.Errorf("look up slot %s: %w", slot, err)
	case !usable:
		return 0, refusal("slot %s belongs to another database or output plugin: choose another name", slot)
	case lost:
		return 0, refusal("slot %s has lost its WAL (max_slot_wal_keep_size): drop it and start without state", slot)
	case c.at.LSN != 0 && lsn > c.at.LSN:
		return 0, refusal("slot %s is at %s, ahead of the state at %s, so the changes between are lost: %s",
			slot, lsn, c.at.LSN, startOver)
	}
	return lsn, nil
}

// ensurePublication checks that the publication has all changes of the table. It creates one only before the slot
// exists, because the server cannot decode changes that are older than the publication.
func (c *capture) ensurePublication(ctx context.Context, conn *pgx.Conn, slotExists bool) error {
	name := c.config.publication
	var complete bool
	err := conn.QueryRow(ctx, `SELECT pubinsert AND pubupdate AND pubdelete AND pubtruncate AND EXISTS (
			SELECT FROM pg_publication_tables t WHERE t.pubname = p.pubname
			AND format('%I.%I', schemaname, tablename) = $2 AND to_jsonb(t) ->> 'rowfilter' IS NULL)
		FROM pg_publication p WHERE pubname = $1`, name, c.table.name).Scan(&complete)
	switch missing := errors.Is(err, pgx.ErrNoRows); {
	case missing && slotExists:
		return refusal("slot %s exists, but publication %s does not: set the Publication option, "+
			"or drop the slot and start without state", c.config.slot, name)
	case missing:
		_, err = conn.Exec(ctx,
			fmt.Sprintf("CREATE PUBLICATION %s FOR TABLE %s", pgx.Identifier{name}.Sanitize(), c.table.name))
	case err == nil && !complete:
		return refusal("publication %s does not publish all changes of the table: use one that does, or a new name",
			name)
	}
	if err != nil {
		return fmt.Errorf("publication %s: %w", name, err)
	}
	return nil
}
