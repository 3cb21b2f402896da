package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
)

func amountOf(id int64) int64 { return id * 7919 % 1_000_003 }

// compare gives both systems the same rows, and reads them in turns.
func compare(ctx context.Context, s *systems) error {
	j, err := load(ctx, s)
	if err != nil {
		return err
	}
	before, err := s.rest.Jobs(ctx)
	if err != nil {
		return err
	}
	const lookup = "SELECT amount FROM accounts WHERE id = "
	for _, style := range []struct {
		name  string
		query func(c *pgx.Conn, id int64) pgx.Row
	}{
		{"prepared", func(c *pgx.Conn, id int64) pgx.Row { return c.QueryRow(ctx, lookup+"$1", id) }},
		{"with a literal", func(c *pgx.Conn, id int64) pgx.Row {
			return c.QueryRow(ctx, fmt.Sprint(lookup, id), pgx.QueryExecModeSimpleProtocol)
		}},
	} {
		const turns, lookupsPerTurn = 50, 200
		times := map[*pgx.Conn][]time.Duration{}
		for i := range 2 * turns * lookupsPerTurn {
			c, id := [...]*pgx.Conn{s.ours, s.peer}[i/lookupsPerTurn%2], rand.Int64N(*rows)
			var amount int64
			began := time.Now()
			err := style.query(c, id).Scan(&amount)
			if times[c] = append(times[c], time.Since(began)); err != nil || amount != amountOf(id) {
				return errors.Join(err, fmt.Errorf("row %d has the amount %d", id, amount))
			}
		}
		ours, peer := median(times[s.ours]), median(times[s.peer])
		say("lookup, %s: median %s, PostgreSQL %s, ratio %.2f", style.name, ours, peer, float64(ours)/float64(peer))
	}
	if err := compareScans(ctx, s, j); err != nil {
		return err
	}
	after, err := s.rest.Jobs(ctx)
	if err == nil && len(after) != len(before) {
		err = errors.New("a read has started a job")
	}
	return err
}

func load(ctx context.Context, s *systems) (*job, error) {
	if err := os.Mkdir(s.dir+"/input", 0o700); err != nil {
		return nil, err
	}
	file, err := os.Create(s.dir + "/input/all.csv")
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // It has been read back by then.
	w := bufio.NewWriter(file)
	for id := range *rows {
		_, _ = fmt.Fprintf(w, "%d,%d\n", id, amountOf(id)) // Flush reports a failure.
	}
	err = w.Flush()
	if err == nil {
		_, err = s.peer.Exec(ctx, "CREATE UNLOGGED TABLE accounts (id bigint, amount bigint)")
	}
	if err == nil {
		_, err = s.peer.PgConn().CopyFrom(ctx, io.NewSectionReader(file, 0, 1<<62), "COPY accounts FROM STDIN CSV")
	}
	for _, statement := range []string{"ALTER TABLE accounts ADD PRIMARY KEY (id)", "VACUUM ANALYZE accounts"} {
		if err == nil {
			_, err = s.peer.Exec(ctx, statement)
		}
	}
	if err != nil {
		return nil, err
	}
	// The first read asks for the only checkpoint.
	return s.create(ctx, `CREATE TEMPORARY TABLE input (id BIGINT, amount BIGINT) WITH ('connector' = 'filesystem',
		'path' = '`+s.dir+`/input', 'format' = 'csv', 'source.monitor-interval' = '1 s');
		CREATE MATERIALIZED TABLE accounts (PRIMARY KEY (id) NOT ENFORCED) FRESHNESS = INTERVAL '1' DAY AS
		SELECT * FROM input`, *rows)
}

func compareScans(ctx context.Context, s *systems, j *job) error {
	var first, most [2]float64 // the MiB of the JobManager and the worker
	sample := func() error {
		for i, pid := range [...]int{s.jobManager, j.worker} {
			_, resident, err := usage(pid)
			if err != nil {
				return err
			}
			if most[i] = max(most[i], resident); first[i] == 0 {
				first[i] = resident
			}
		}
		return nil
	}
	times := map[*pgx.Conn][]time.Duration{}
	for i := range 6 {
		c, seen := [...]*pgx.Conn{s.ours, s.peer}[i%2], make([]bool, *rows)
		var n, id, amount int64
		began := time.Now()
		result, _ := c.Query(ctx, "SELECT id, amount FROM accounts") // ForEachRow reports a failure.
		_, err := pgx.ForEachRow(result, []any{&id, &amount}, func() error {
			if id < 0 || id >= *rows || seen[id] || amount != amountOf(id) {
				return fmt.Errorf("row %d is repeated or wrong", id)
			}
			if seen[id], n = true, n+1; n%100_000 == 1 {
				return sample()
			}
			return nil
		})
		if times[c] = append(times[c], time.Since(began)); err != nil || n != *rows {
			return errors.Join(err, fmt.Errorf("a scan has %d rows", n))
		}
	}
	say("scan of %d rows: median %s, PostgreSQL %s", *rows, median(times[s.ours]), median(times[s.peer]))
	say("memory in three scans: JobManager %.0f to %.0f MiB, worker %.0f to %.0f MiB",
		first[0], most[0], first[1], most[1])
	return nil
}
