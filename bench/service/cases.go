package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/flink-go/flink-go/internal/sys/retry"
)

const writers = 64

// timings are the sorted latencies of a measurement, and its calls per second.
type timings struct {
	all  []time.Duration
	rate float64
}

func (t timings) micros(q float64) float64 { return t.all[int(q*float64(len(t.all)))].Seconds() * 1e6 }

// repeat calls do from some goroutines for the period. With a pace, one call is due so often, and its latency counts
// from that time if its goroutine was still busy then.
func repeat(ctx context.Context, goroutines int, pace time.Duration, do func(goroutine, n int) error) (timings, error) {
	var group errgroup.Group
	each, began := make([][]time.Duration, goroutines), time.Now()
	for g := range goroutines {
		group.Go(func() (err error) {
			for n := 0; err == nil && time.Since(began) < *period; n++ {
				start := began.Add(pace * time.Duration(n*goroutines+g))
				if pace == 0 || time.Now().Before(start) && retry.Sleep(ctx, time.Until(start)) == nil {
					start = time.Now()
				}
				err = do(g, n)
				each[g] = append(each[g], time.Since(start))
			}
			return err
		})
	}
	err := group.Wait()
	all := slices.Concat(each...)
	rate := float64(len(all)) / time.Since(began).Seconds()
	slices.Sort(all)
	return timings{all, rate}, err
}

func report(what string, ours float64, peer string, theirs float64, target string) {
	_, _ = fmt.Fprintf(os.Stdout, "%-46s %8.0f   %-10s %8.0f   ratio %5.2f, target %s\n",
		what, ours, peer, theirs, ours/theirs, target)
}

// insert measures committed inserts from all writers, and from one.
func insert(ctx context.Context) (many, one timings, err error) {
	var conns [writers]*pgx.Conn
	for i := range conns {
		if conns[i], err = pgx.Connect(ctx, fmt.Sprint("postgresql://postgres@127.0.0.1:", *port+2)); err != nil {
			return many, one, err
		}
		defer conns[i].Close(ctx)
	}
	if _, err = conns[0].Exec(ctx, "CREATE TABLE records (key int, value int)"); err != nil {
		return many, one, err
	}
	do := func(g, _ int) error {
		_, err := conns[g].Exec(ctx, "INSERT INTO records VALUES ($1, 1)", g)
		return err
	}
	many, errMany := repeat(ctx, writers, 0, do)
	one, errOne := repeat(ctx, 1, 0, do)
	var rows int
	err = conns[0].QueryRow(ctx, "SELECT count(*) FROM records WHERE current_setting('fsync') = 'on'").Scan(&rows)
	if err == nil && rows != len(many.all)+len(one.all) {
		err = fmt.Errorf("PostgreSQL has synced %d rows of %d", rows, len(many.all)+len(one.all))
	}
	return many, one, errors.Join(errMany, errOne, err)
}

// compareSends gives each writer a key, from first downward.
func (s sums) compareSends(ctx context.Context, first int, many, one timings) error {
	var counts [writers]int
	sends, err := repeat(ctx, writers, 0, func(g, _ int) error {
		counts[g]++
		_, err := s.Send(ctx, record{Key: first - g, Value: 1})
		return err
	})
	if err != nil {
		return err
	}
	seen, err := repeat(ctx, writers, time.Millisecond, func(g, n int) error {
		token, err := s.Send(ctx, record{Key: first - g, Value: 1})
		return errors.Join(err, s.expect(ctx, first-g, counts[g]+n+1, token))
	})
	if err != nil {
		return err
	}
	report("Durable sends per second, 64 goroutines", sends.rate, "PostgreSQL", many.rate, "at least 1")
	report(fmt.Sprintf("Send and read at %.0f a second, p50 in µs", seen.rate),
		seen.micros(.5), "one insert", one.micros(.5), "at most 10")
	return nil
}

// redis is a bare client, which is the fastest kind.
type redis struct{ *bufio.ReadWriter }

// call sends a command, and checks the last line of its answer.
func (r redis) call(want string, command ...string) error {
	_, _ = fmt.Fprintf(r, "*%d\r\n", len(command)) // Flush returns the errors of writes.
	for _, word := range command {
		_, _ = fmt.Fprintf(r, "$%d\r\n%s\r\n", len(word), word)
	}
	if err := r.Flush(); err != nil {
		return err
	}
	line, err := r.ReadString('\n')
	if err == nil && line[0] == '$' && line[1] != '-' {
		line, err = r.ReadString('\n')
	}
	if err == nil && strings.TrimSpace(line) != want {
		err = fmt.Errorf("the answer of Redis is %q, want %q", line, want)
	}
	return err
}

func (s sums) load(ctx context.Context, r redis) error {
	const batch = 10_000
	for first := 0; first < *keys; first += batch {
		var records []record
		command := []string{"MSET"}
		for key := first; key < min(first+batch, *keys); key++ {
			records = append(records, record{Key: key, Value: 7 * key})
			command = append(command, strconv.Itoa(key), strconv.Itoa(7*key))
		}
		token, err := s.Send(ctx, records...)
		if err := errors.Join(err, s.expect(ctx, first, 7*first, token), r.call("+OK", command...)); err != nil {
			return err
		}
	}
	return nil
}

func (s sums) compareReads(ctx context.Context) error {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", *port+3))
	if err != nil {
		return err
	}
	defer socket.Close()
	r := redis{bufio.NewReadWriter(bufio.NewReader(socket), bufio.NewWriter(socket))}
	if err := s.load(ctx, r); err != nil {
		return err
	}
	theirs, errTheirs := repeat(ctx, 1, 0, func(_, _ int) error {
		key := rand.IntN(*keys)
		return r.call(strconv.Itoa(7*key), "GET", strconv.Itoa(key))
	})
	ours, errOurs := repeat(ctx, 1, 0, func(_, _ int) error {
		key := rand.IntN(*keys)
		return s.expect(ctx, key, 7*key)
	})
	if err := errors.Join(errTheirs, errOurs); err != nil {
		return err
	}
	for _, q := range []float64{.5, .99} {
		report(fmt.Sprintf("Get of %d keys, p%.0f in µs", *keys, 100*q),
			ours.micros(q), "Redis", theirs.micros(q), "at most 2")
	}
	return nil
}
