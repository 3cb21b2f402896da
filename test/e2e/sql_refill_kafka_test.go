//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/test/chaos/machine"
	kafkaserver "github.com/flink-go/flink-go/test/kafka/server"
)

// refusesForeignRecords writes to the topic latest when a refill has already read it. That refill waits for a snapshot.
func (s *shop) refusesForeignRecords(job string) {
	script := s.script("shop", s.tables()+"INSERT INTO latest SELECT id, region FROM customers")
	out := s.blocked(job, script, func(string) {
		s.must(s.m.Await(time.Minute, "the end of the target", func(ctx context.Context) (bool, error) {
			var versions rest.JobVersions
			err := s.m.Get(ctx, "/jobs/"+job+"/versions", &versions)
			return versions.Refill != nil && versions.Refill.CaughtUp == versions.Refill.Sources-1, machine.Passing(err)
		}))
		foreign := &kgo.Record{Topic: "latest", Key: []byte(`{"k": 1}`), Value: []byte(`{"k":1,"total":1}`)}
		s.must(s.kafka.ProduceSync(s.t.Context(), foreign).FirstErr())
	})
	if !strings.Contains(out, "could neither replace nor delete the record") {
		s.t.Fatalf("a foreign record does not end the refill: %s", out)
	}
}

// dropsTheSlotOfAFailedTrial refills to a version with a new slot, whose sink cannot be opened.
func (s *shop) dropsTheSlotOfAFailedTrial(job string) {
	script := strings.NewReplacer("'slot.name' = 'shop'", "'slot.name' = 'trial'", "'table-name' = 'log'",
		"'table-name' = 'missing'").Replace(s.tables()) + "EXECUTE STATEMENT SET BEGIN " +
		"INSERT INTO totals SELECT id, region FROM customers; INSERT INTO log SELECT id, amount FROM orders; END"
	s.says(false, refilling(job, s.script("shop", script), "-n"), "the new version failed")
	s.awaitRows("a failed trial", map[string]int{"shop": 1}, func() map[string]int {
		return s.query("SELECT slot_name FROM pg_replication_slots")
	})
}

// waitsForIdleAndOpenPartitions refills windows over a topic with a silent partition, beside a topic in which a
// transaction stays open. A statement that the edit does not affect reads a source without a history.
func (s *shop) waitsForIdleAndOpenPartitions() {
	producer := func(options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.broker),
			kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
		s.must(err)
		s.t.Cleanup(client.Close)
		return client
	}
	write := func(client *kgo.Client, topic string, values ...string) {
		for _, v := range values {
			s.must(client.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Value: []byte(v)}).FirstErr())
		}
	}
	s.must(kafkaserver.CreateTopic(s.t.Context(), s.kafka, "ticks", 2))
	s.must(kafkaserver.CreateTopic(s.t.Context(), s.kafka, "open", 1))
	plain, open := producer(), producer(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	write(plain, "ticks", "1,5", "2,6", "11,7", "25,1")
	write(plain, "open", "1,1")
	s.must(open.BeginTransaction())
	write(open, "open", "2,2")
	s.query(`CREATE TABLE windows (LIKE totals INCLUDING ALL); CREATE TABLE opened (LIKE totals INCLUDING ALL);
		CREATE TABLE counted (LIKE totals INCLUDING ALL); CREATE TABLE deleted (k int);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN INSERT INTO deleted VALUES (OLD.k); RETURN NULL; END';
		CREATE TRIGGER note AFTER DELETE ON windows FOR EACH ROW EXECUTE FUNCTION note()`)
	script := func(function string) string {
		kafka := "WITH ('connector' = 'kafka', 'format' = 'csv', 'scan.startup.mode' = 'earliest-offset', " +
			"'properties.bootstrap.servers' = '" + s.broker + "', 'topic' = "
		text := s.tables() + `SET 'table.exec.source.idle-timeout' = '1 s';
			CREATE TABLE ticks (k INT, n INT, ts AS TO_TIMESTAMP_LTZ(k, 0), WATERMARK FOR ts AS ts)
				` + kafka + `'ticks');
			CREATE TABLE pending (k INT, n INT) ` + kafka + `'open');
			CREATE TABLE numbers (n INT) WITH ('connector' = 'datagen', 'rows-per-second' = '50', 'scan.parallelism' = '1',
				'fields.n.kind' = 'sequence', 'fields.n.start' = '1', 'fields.n.end' = '1000000');`
		for _, name := range []string{"windows", "opened", "counted"} {
			text += fmt.Sprintf("CREATE TABLE %s WITH ('table-name' = '%[1]s') LIKE totals (OVERWRITING OPTIONS);", name)
		}
		return text + fmt.Sprintf(`EXECUTE STATEMENT SET BEGIN
			INSERT INTO windows SELECT MIN(k), %s(n) FROM ticks GROUP BY TUMBLE(ts, INTERVAL '10' SECOND);
			INSERT INTO opened SELECT k, %[1]s(n) + 1 FROM pending GROUP BY k;
			INSERT INTO counted SELECT MOD(n, 1), COUNT(*) FROM numbers GROUP BY MOD(n, 1); END`, function)
	}
	job := s.start("ticks", script("SUM"))
	s.agree("the start", "SELECT k, total::int FROM windows", "VALUES (1, 11), (11, 7)")
	count := func() (n int) {
		for row := range s.query("SELECT total::int FROM counted") {
			_, _ = fmt.Sscan(row, &n) // it is a number
		}
		return n
	}
	s.query(`CREATE FUNCTION grow() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN IF NEW.total < OLD.total THEN INSERT INTO deleted VALUES (-1); END IF; RETURN NULL; END';
		CREATE TRIGGER grow AFTER UPDATE ON counted FOR EACH ROW EXECUTE FUNCTION grow()`)
	s.says(true, refilling(job, s.script("ticks", script("MAX"))), "its statement keeps its state")
	s.agree("the refill", "SELECT k, total::int FROM windows", "VALUES (1, 6), (11, 7)")
	s.must(open.EndTransaction(s.t.Context(), kgo.TryCommit))
	s.agree("the commit", "SELECT k, total::int FROM opened", "VALUES (1, 2), (2, 3)")
	before := count()
	grows := func(context.Context) (bool, error) { return count() > before, nil }
	s.must(s.m.Await(time.Minute, "the kept statement", grows))
	if lost := s.query("SELECT * FROM deleted"); len(lost) > 0 {
		s.t.Errorf("the refill has deleted the rows of closed windows, or restarted the count (-1): %v", lost)
	}
	s.flinkGo("cancel", job)
}
