//go:build e2e

package sqlconnectors

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/internal/sql/mirror"
	"github.com/flink-go/flink-go/test/kafka/server"
)

// changelogReader requires each record to replace the last one of its key.
type changelogReader struct {
	t      *testing.T
	client *kgo.Client
	rows   map[string]string // by key
	ops    map[string]int
}

func (r *changelogReader) take(record *kgo.Record) {
	var event struct {
		Before, After map[string]any
		Op            string
		Source        struct{ DB, Table string }
	}
	must(r.t, json.Unmarshal(record.Value, &event))
	text := func(row map[string]any) string {
		if row == nil {
			return ""
		}
		return fmt.Sprint(row["n"], "|", row["twice"])
	}
	key := string(record.Key)
	if text(event.Before) != r.rows[key] || (event.Op == "c") != (event.Before == nil) ||
		(event.Op == "d") != (event.After == nil) || event.Source.DB+"."+event.Source.Table != record.Topic {
		r.t.Fatalf("key %s has %q, and then %s", key, r.rows[key], record.Value)
	}
	r.ops[event.Op]++
	r.rows[key] = text(event.After)
	if event.After == nil {
		delete(r.rows, key)
	}
}

func (r *changelogReader) await(rows []string) {
	want := map[string]string{}
	for _, row := range rows {
		id, values, _ := strings.Cut(row, "|")
		want[`{"id":`+id+`}`] = values
	}
	r.readUntil(func() bool { return maps.Equal(r.rows, want) })
}

func (r *changelogReader) readUntil(isDone func() bool) {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	for !isDone() {
		fetches := r.client.PollFetches(ctx)
		must(r.t, fetches.Err())
		fetches.EachRecord(r.take)
	}
}

// The table is written while it is copied, compared and migrated.
func TestMirrorWritesAChangelog(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE t (id int PRIMARY KEY, n int); ALTER TABLE t REPLICA IDENTITY FULL;
		INSERT INTO t SELECT i, i FROM generate_series(1, 5000) i`)
	address, topic := broker.Need(t), "mirror."+db.name
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic))
	must(t, err)
	defer client.Close()
	must(t, server.CreateTopic(t.Context(), client, topic, 2))
	source, random := db.outside(), rand.New(rand.NewPCG(1, 5))
	write := func() {
		_, err := source.Exec(fmt.Sprintf(`UPDATE t SET n = n + 1 WHERE id %% 500 = %d; DELETE FROM t WHERE id = %d;
			INSERT INTO t VALUES (%d, 1) ON CONFLICT DO NOTHING; DELETE FROM t WHERE id = -%[1]d;
			UPDATE t SET id = -id WHERE id = %[1]d; SELECT pg_sleep(0.01)`,
			random.IntN(50), random.IntN(50), random.IntN(50)))
		if err != nil {
			t.Error(err)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for ctx.Err() == nil && !t.Failed() {
			write()
		}
	})
	m := startMirror(t, db.mirrored("t"), routeTo(topic), behavior("evolve"),
		"transform: [{source-table: public.t, projection: 'id, n, n * 2 AS twice', filter: 'MOD(n, 5) > 0'}]",
		"sink: {type: kafka, properties.bootstrap.servers: '"+address+"'}")
	m.verify("verify", topic)
	_, err = m.ask("resync", topic)
	must(t, err)
	m.verify("verify", topic)
	db.query("ALTER TABLE t ALTER n TYPE bigint USING n + 5")
	r := &changelogReader{t, client, map[string]string{}, map[string]int{}}
	r.readUntil(func() bool { return r.rows[`{"id":4999}`] == "5004|10008" })
	stop()
	writer.Wait()
	r.await(db.query("SELECT id, n, n * 2 FROM t WHERE n % 5 > 0"))
	if len(r.ops) != 3 || r.ops["u"] == 0 {
		t.Errorf("the records have the ops %v", r.ops)
	}
}

func TestMirrorWarnsOfHazards(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE whole (id int PRIMARY KEY); ALTER TABLE whole REPLICA IDENTITY FULL;
		CREATE TABLE shard1 (id int PRIMARY KEY); CREATE TABLE shard2 (id int PRIMARY KEY)`)
	toKafka := "\nsink: {type: kafka, properties.bootstrap.servers: '" + broker.Need(t) + "'}"
	for file, want := range map[string]string{
		db.mirrored("whole") + toKafka:                "",
		db.mirrored("shard1") + toKafka:               "ALTER TABLE public.shard1 REPLICA IDENTITY FULL",
		db.mirrored("shard1") + "\n" + db.asTarget():  "",
		db.mirrored(`shard\d`) + "\n" + db.asTarget(): "keys can collide",
	} {
		p, err := mirror.Parse([]byte(file))
		must(t, err)
		tables, _, err := p.Check(t.Context())
		must(t, err)
		hazards, err := p.TableWarnings(t.Context())
		must(t, err)
		for _, got := range []string{tables[0].Warning, strings.Join(hazards, "")} {
			if !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s:\n got %q, want %q", file, got, want)
			}
		}
	}
}
