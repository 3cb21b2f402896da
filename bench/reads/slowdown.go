package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/flink-go/flink-go/internal/sys/retry"
)

// The empty folder makes the input unbounded.
const busyTable = `CREATE TEMPORARY TABLE IF NOT EXISTS numbers (n BIGINT) WITH ('connector' = 'datagen',
  'rows-per-second' = '1000000000', 'fields.n.kind' = 'sequence', 'fields.n.start' = '0',
  'fields.n.end' = '1000000000000');
CREATE TEMPORARY TABLE IF NOT EXISTS nothing (n BIGINT) WITH ('connector' = 'filesystem', 'path' = '%s',
  'format' = 'csv', 'source.monitor-interval' = '1 h');
CREATE MATERIALIZED TABLE latest AS SELECT id, MAX(n) AS n FROM (
  SELECT CASE WHEN n < %d THEN n ELSE MOD(n, %d) END AS id, n FROM numbers UNION ALL SELECT n, n FROM nothing)
GROUP BY id`

func isRow(id, n int64) bool { return n == id || id < *hotRows && n%*hotRows == id }

// reader is what a client repeats, and what was measured beside it.
type reader struct {
	name string
	read func(context.Context, *pgx.Conn) error
	// The job's rows per second and per CPU second of its worker, relative to those before the first read.
	rates, cpuRates []float64
	times           []time.Duration
}

func pause(ctx context.Context, _ *pgx.Conn) error { return retry.Sleep(ctx, *period) }

func lookUp(ctx context.Context, c *pgx.Conn) error {
	id, n := rand.Int64N(*busyRows), int64(0)
	err := c.QueryRow(ctx, "SELECT n FROM latest WHERE id = $1", id).Scan(&n)
	if err == nil && !isRow(id, n) {
		err = fmt.Errorf("row %d has %d", id, n)
	}
	return err
}

func scan(ctx context.Context, c *pgx.Conn) error {
	var id, n int64
	result, _ := c.Query(ctx, "SELECT id, n FROM latest") // ForEachRow reports a failure.
	tag, err := pgx.ForEachRow(result, []any{&id, &n}, func() error {
		if !isRow(id, n) {
			return fmt.Errorf("row %d has %d", id, n)
		}
		return nil
	})
	if err == nil && tag.RowsAffected() != *busyRows {
		err = fmt.Errorf("a scan has %d rows", tag.RowsAffected())
	}
	return err
}

// measureSlowdown makes a new table in each round, because one that was ever read keeps earlier rows for a while.
func measureSlowdown(ctx context.Context, s *systems) error {
	if err := os.Mkdir(s.dir+"/empty", 0o700); err != nil {
		return err
	}
	readers := []*reader{
		{name: "lookups", read: lookUp}, {name: "a pause after reads", read: pause}, {name: "scans", read: scan},
	}
	var unread []float64
	for range *rounds {
		j, err := s.create(ctx, fmt.Sprintf(busyTable, s.dir+"/empty", *busyRows, *hotRows), 2**busyRows)
		if err != nil {
			return err
		}
		rate, cpuRate, err := j.rateDuring(ctx, func() error { return pause(ctx, nil) })
		if unread = append(unread, rate); err == nil {
			err = lookUp(ctx, s.ours) // It waits for a checkpoint.
		}
		if err != nil {
			return err
		}
		for _, r := range readers {
			withReader, cpuWithReader, err := j.rateDuring(ctx, func() error {
				began := time.Now()
				defer func() { r.times = append(r.times, time.Since(began)) }()
				return r.read(ctx, s.ours)
			})
			if err != nil {
				return err
			}
			r.rates, r.cpuRates = append(r.rates, withReader/rate), append(r.cpuRates, cpuWithReader/cpuRate)
		}
		slices.Reverse(readers)
		if _, err := s.ours.Exec(ctx, "DROP MATERIALIZED TABLE latest"); err != nil {
			return err
		}
	}
	say("a job that nobody reads takes %.0f rows/s", median(unread))
	for _, r := range readers {
		say("with %s (median %s): %.2f of that rate (%.2f to %.2f), and %.2f per CPU second", r.name, median(r.times),
			median(r.rates), slices.Min(r.rates), slices.Max(r.rates), median(r.cpuRates))
	}
	return nil
}

// rateDuring repeats a step for the period, and returns the job's rows per second and per CPU second.
func (j *job) rateDuring(ctx context.Context, step func() error) (rate, cpuRate float64, _ error) {
	rowsBefore, err := j.taken(ctx)
	cpuBefore, _, usageErr := usage(j.worker)
	began := time.Now()
	for err = errors.Join(err, usageErr); err == nil && time.Since(began) < *period; {
		err = step()
	}
	rowsAfter, takenErr := j.taken(ctx)
	cpuAfter, _, usageErr := usage(j.worker)
	taken := float64(rowsAfter - rowsBefore)
	return taken / time.Since(began).Seconds(), taken / (cpuAfter - cpuBefore), errors.Join(err, takenErr, usageErr)
}
