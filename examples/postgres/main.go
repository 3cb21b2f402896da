// Command postgres captures the changes of a table. It keeps a copy of the table up to date, and appends each change to
// a history exactly once. The server needs wal_level = logical and max_prepared_transactions of 2 or more.
//
//	export PGHOST=localhost PGUSER=postgres PGDATABASE=shop
//	psql -f examples/postgres/schema.sql
//	go run ./examples/postgres &
//	psql -c 'UPDATE orders SET paid_at = now()'
//	psql -c 'TABLE orders_copy' -c 'TABLE order_history'
//
// Afterwards drop the slot, which retains WAL:
//
//	psql -c "SELECT pg_drop_replication_slot('orders_example')"
package main

import (
	"flag"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/postgres"
)

type order struct {
	ID       int64
	Customer string
	Total    string // keeps the decimal exact
	PaidAt   *time.Time
}

type historyEntry struct {
	OrderID int64
	Change  string
	Total   string
}

func main() {
	dsn := flag.String("dsn", "", "connection string without the password; PG environment variables complete it")
	flag.Parse()
	job.Main("postgres", func(env *stream.Env) {
		env.Parallelism(1).Checkpointing(stream.Every(time.Second))
		changes := stream.From(env, postgres.Changes[order](*dsn, "orders", "orders_example")).UID("orders")
		stream.To(changes, postgres.Mirror[order](*dsn, "orders_copy")).UID("copy")

		rowChanges := stream.Filter(changes, func(c postgres.Change[order]) bool {
			return c.Op != postgres.Truncate && c.Op != postgres.Evict
		})
		history := stream.Map(rowChanges, func(c postgres.Change[order]) historyEntry {
			return historyEntry{c.Row.ID, c.Op.String(), c.Row.Total}
		})
		sink := postgres.Append[historyEntry](*dsn, "order_history", postgres.ExactlyOnce("history"))
		stream.To(history, sink).UID("history")
	})
}
