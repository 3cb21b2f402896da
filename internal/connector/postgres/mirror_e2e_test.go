//go:build e2e

package postgres

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/collection"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/connector/shared/connectortest"
)

type user struct {
	ID    int64
	Email string
	Boss  *int64
}

type post struct{ ID, Author int64 }

type forum struct {
	Users *Change[user]
	Posts *Change[post]
}

// forumSchema makes the same tables in the schemas public and copy.
func forumSchema(unique, onDelete string) string {
	tables := fmt.Sprintf(`CREATE TABLE users (id bigint PRIMARY KEY, email text NOT NULL, tenant int DEFAULT 7,
			folded text GENERATED ALWAYS AS (lower(email)) STORED, boss bigint REFERENCES users %[2]s); %[1]s;
		CREATE TABLE posts (id bigint PRIMARY KEY, author bigint NOT NULL REFERENCES users %[2]s);`, unique, onDelete)
	return tables + `ALTER TABLE users REPLICA IDENTITY FULL; CREATE SCHEMA copy; SET search_path = copy;` + tables
}

// forumWrites makes transactions that reuse few IDs and addresses. Those that violate a constraint change nothing.
func forumWrites(random *rand.Rand, n int) string {
	var sql strings.Builder
	for range n {
		a, b := random.IntN(8), random.IntN(8)
		fmt.Fprintf(&sql, "BEGIN SET CONSTRAINTS ALL IMMEDIATE; "+[]string{
			`INSERT INTO users (id, email) VALUES (%d, 'm%d')`, `INSERT INTO users (id, email) VALUES (%d, 'm%d')`,
			`UPDATE users SET email = 'm%d' WHERE id = %d`, `UPDATE users SET boss = %d WHERE id = %d`,
			`DELETE FROM users WHERE id = %d AND %d < 5`, `INSERT INTO posts VALUES (%d, %d)`,
			`UPDATE posts SET author = %d WHERE id = %d`, `DELETE FROM posts WHERE id = %d AND %d < 4`,
		}[random.IntN(8)]+"; EXCEPTION WHEN integrity_constraint_violation THEN END; COMMIT;", a, b)
	}
	return "DO $$ BEGIN " + sql.String() + " END $$"
}

func newForumSource[D any](t *testing.T, db database) *source[D] {
	s := &source[D]{t: t, config: newDatabaseConfig[ChangesOption](reflect.TypeFor[D](), db.dsn, nil),
		woken: make(chan struct{}, 1)}
	s.config.setSlot("forum")
	t.Cleanup(s.stop)
	return s
}

func nextRecord[D any](s *source[D]) (record D) {
	s.t.Helper()
	for timeout := time.After(patience); ; {
		_, status, err := databaseReader[D]{s.reader}.Next(&record)
		must(s.t, err)
		if status == stream.Record {
			return record
		}
		select {
		case <-s.woken:
		case <-timeout:
			s.t.Fatal("timed out waiting for a change")
		}
	}
}

// Source and sink fail together, in the snapshot, in the log and in the middle of a replay.
func TestMirrorConvergesAfterAnyReplay(t *testing.T) {
	for seed, schema := range []string{
		forumSchema(`ALTER TABLE users ADD UNIQUE (email)`, ""),
		forumSchema(`CREATE UNIQUE INDEX ON users (upper(email), tenant) WHERE id >= 0`, "ON DELETE CASCADE"),
		forumSchema(`ALTER TABLE users ADD UNIQUE (folded) DEFERRABLE INITIALLY DEFERRED`, "ON DELETE CASCADE"),
		forumSchema(`ALTER TABLE users ADD EXCLUDE (email WITH =)`, ""),
	} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, db := rand.New(rand.NewPCG(uint64(seed), 0)), newDatabase(t, schema)
			db.exec(forumWrites(random, 60))
			s := newForumSource[forum](t, db)
			var position []byte
			var restored *snapshot.Restored
			const rounds = 7
			for round := range rounds {
				db.exec(forumWrites(random, 80))
				s.restart(position)
				w, err := connectortest.OpenSink(t, MirrorDatabase[forum](db.dsn+" search_path=copy"),
					connectortest.Place{Attempt: round}, restored)
				must(t, err)
				// The marker is the last row of the snapshot or of the log.
				marker := int64(100 + round)
				db.exec(fmt.Sprintf(`INSERT INTO users (id, email) VALUES (%d, '%[1]d'); INSERT INTO posts VALUES (%[1]d, %[1]d)`,
					marker))
				checkpointAt := random.IntN(4 << round)
				for n := 0; ; n++ {
					record := nextRecord(s)
					must(t, w.Write(record))
					done := record.Posts != nil && record.Posts.Row.ID == marker
					if n == checkpointAt || done || random.IntN(10) == 0 {
						state, err := w.Snapshot(int64(n+1), operator.BarrierKind(0))
						must(t, err)
						if n == checkpointAt {
							position = s.complete()
							restored = snapshot.Restore(1, connectortest.Operator, []*snapshot.Memory{state})
						}
					}
					if done {
						break
					}
				}
				must(t, w.Close())
				db.want(difference("users", "copy.users"), "")
				db.want(difference("posts", "copy.posts"), "")
			}
		})
	}
}

func TestMirrorKeepsRowsInARealConflict(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE accounts (id bigint PRIMARY KEY, owner text UNIQUE, balance bigint)`)
	insert := func(id int64, owner string) Change[account] {
		return Change[account]{Op: Insert, Row: account{id, owner, 0}}
	}
	var restored *snapshot.Restored
	// attempt keeps its checkpoint if it gets that far.
	attempt := func(number int, changes ...Change[account]) error {
		w, err := connectortest.OpenSink(t, Mirror[account](db.dsn, "accounts"),
			connectortest.Place{Attempt: number}, restored)
		must(t, err)
		defer func() { must(t, w.Close()) }()
		must(t, w.Write(changes...))
		state, err := w.Snapshot(1, operator.BarrierKind(0))
		if err == nil {
			restored = snapshot.Restore(1, connectortest.Operator, []*snapshot.Memory{state})
		}
		return err
	}
	must(t, attempt(0, insert(1, "a")))
	wantError(t, attempt(1, insert(2, "a")), "accounts_owner_key")
	wantError(t, attempt(2, insert(2, "b"), insert(3, "b")), "accounts_owner_key")
	db.want(`SELECT id FROM accounts`, "1")
}

func TestMirrorWithAnotherKeyForgetsEvictedVersions(t *testing.T) {
	db := newDatabase(t, accountsSchema+`; ALTER TABLE accounts REPLICA IDENTITY FULL;
		CREATE TABLE owners (id bigint, owner text PRIMARY KEY, balance bigint);
		INSERT INTO accounts VALUES (1, 'a', 0), (2, 'b', 0), (3, 'c', 0)`)
	w, err := connectortest.OpenSink(t, Mirror[account](db.dsn, "owners"), connectortest.Place{}, nil)
	must(t, err)
	s := newSource[account](t, db, "accounts")
	must(t, w.Write(s.next(), s.next()))
	db.exec(`UPDATE accounts SET owner = 'changed' WHERE id = 1; UPDATE accounts SET balance = 1 WHERE id = 2`)
	s.restart(nil)
	for c := (Change[account]{}); c.Row.ID != 3; {
		c = s.next()
		must(t, w.Write(c))
	}
	must(t, w.End())
	must(t, w.Close())
	db.want(difference("accounts", "owners"), "")
}

func TestSeparateMirrorsOfRelatedTables(t *testing.T) {
	db := newDatabase(t, forumSchema(`ALTER TABLE users ADD UNIQUE (email)`, "ON DELETE CASCADE"))
	background(t, func(env *stream.Env) {
		stream.To(stream.From(env, Changes[user](db.dsn, "users", "users")), Mirror[user](db.dsn, "copy.users"))
		stream.To(stream.From(env, Changes[post](db.dsn, "posts", "posts")), Mirror[post](db.dsn, "copy.posts"))
	})
	for seed := range uint64(3) {
		db.exec(forumWrites(rand.New(rand.NewPCG(seed, 0)), 300))
		db.awaitEqual("users", "copy.users")
		db.awaitEqual("posts", "copy.posts")
	}
}

func TestMirrorNamesTheMissingPrivilege(t *testing.T) {
	db := newDatabase(t, forumSchema("", "")+`GRANT ALL ON posts TO pg_monitor; GRANT USAGE ON SCHEMA copy TO pg_monitor`)
	wantError(t, run(t, func(env *stream.Env) {
		changes := collection.Of(Change[post]{Op: Insert, Row: post{1, 1}})
		stream.To(stream.From(env.Parallelism(1), changes), Mirror[post](db.dsn+" role=pg_monitor", "copy.posts"))
	}), "posts_author_fkey", "GRANT SET ON PARAMETER")
}

func TestTableIsAddedByAnUpgrade(t *testing.T) {
	db := newDatabase(t, forumSchema("", ""))
	db.exec(`INSERT INTO users (id, email) VALUES (1, 'a'); INSERT INTO posts VALUES (1, 1)`)
	before := newForumSource[struct{ Users *Change[user] }](t, db)
	before.restart(nil)
	nextRecord(before)
	db.exec(`INSERT INTO users (id, email) VALUES (2, 'b'); INSERT INTO posts VALUES (2, 2);
		INSERT INTO users (id, email) VALUES (3, 'c')`)
	nextRecord(before)
	state := before.complete()
	before.stop()
	s := newForumSource[forum](t, db)
	s.attempt = 1
	s.restart(state)
	var got []string
	for len(got) < 5 {
		if r := nextRecord(s); r.Users != nil {
			got = append(got, fmt.Sprint("user ", r.Users.Row.ID, " ", r.Users.Op))
		} else {
			got = append(got, fmt.Sprint("post ", r.Posts.Row.ID, " ", r.Posts.Op))
		}
		if len(got) == 3 {
			db.exec(`DELETE FROM posts WHERE id = 2; DELETE FROM users WHERE id = 2`)
		}
	}
	const want = "user 3 insert, post 1 insert, post 2 insert, post 2 delete, user 2 delete"
	if strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

const partitionedSchema = `CREATE TABLE accounts (id bigint PRIMARY KEY, owner text, balance bigint)
		PARTITION BY RANGE (id);
	CREATE TABLE low PARTITION OF accounts FOR VALUES FROM (0) TO (100);
	CREATE TABLE high (balance bigint, owner text, id bigint NOT NULL);
	ALTER TABLE accounts ATTACH PARTITION high FOR VALUES FROM (100) TO (200);
	ALTER TABLE accounts REPLICA IDENTITY FULL; ALTER TABLE low REPLICA IDENTITY FULL;
	ALTER TABLE high REPLICA IDENTITY FULL;
	INSERT INTO accounts SELECT i, 'o' || i, 0 FROM generate_series(0, 199) i;`

func TestParallelMirrorOfAPartitionedTable(t *testing.T) {
	db := newDatabase(t, partitionedSchema+`CREATE TABLE copy (LIKE accounts INCLUDING ALL);
		CREATE TABLE strict (LIKE accounts INCLUDING ALL, UNIQUE (owner))`)
	mirror := func(changes *stream.Stream[Change[account]], table string) {
		byID := stream.KeyBy(changes, func(c Change[account]) int64 { return c.Row.ID })
		stream.To(byID.Stream(), Mirror[account](db.dsn, table, KeyedInput())).Parallelism(3)
	}
	for table, text := range map[string]string{"copy": "rows of other subtasks", "strict": "a unique index besides"} {
		wantError(t, run(t, func(env *stream.Env) {
			mirror(stream.From(env, collection.Of(Change[account]{Op: Truncate})), table)
		}), text)
	}
	background(t, func(env *stream.Env) { mirror(stream.From(env, Changes[account](db.dsn, "accounts", "slot")), "copy") })
	db.awaitEqual("accounts", "copy")
	db.exec(`UPDATE accounts SET balance = id; DELETE FROM accounts WHERE id >= 150;
		CREATE TABLE later PARTITION OF accounts DEFAULT; UPDATE accounts SET id = id + 150 WHERE id % 2 = 0 AND id < 150;
		UPDATE accounts SET balance = balance + 1; DELETE FROM accounts WHERE id % 3 = 0`)
	db.awaitEqual("accounts", "copy")
}

func TestUncapturedPartitionChangesAreReported(t *testing.T) {
	shorten(t, &watchInterval, 20*time.Millisecond)
	db := newDatabase(t, partitionedSchema)
	s := newSource[account](t, db, "accounts", SkipSnapshot())
	s.catchUp(db)
	db.exec(`CREATE TABLE later PARTITION OF accounts DEFAULT`)
	eventually(t, "a warning", func() bool { return s.log.has("lacks the table's REPLICA IDENTITY") })
	if s.log.has("attached") {
		t.Error("an empty partition counts as attached")
	}
	for _, step := range [][2]string{
		{`TRUNCATE low`, "was truncated"}, {`ALTER TABLE accounts DETACH PARTITION high`, "detached or dropped"},
		{`ALTER TABLE accounts ATTACH PARTITION high FOR VALUES FROM (100) TO (200)`, "was attached"},
	} {
		db.exec(step[0])
		eventually(t, step[1], func() bool { return s.log.has(step[1]) })
	}
	db.exec(`TRUNCATE accounts`)
	if c := s.next(); c.Op != Truncate {
		t.Errorf("got %v", c)
	}
}

func TestRejectedRowsBecomeDeadLetters(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE accounts (id bigint PRIMARY KEY, owner varchar(5),
		balance bigint CHECK (balance >= 0) UNIQUE DEFERRABLE INITIALLY DEFERRED)`)
	var records []account
	for id := range int64(1200) {
		records = append(records, account{id, "ok", id})
	}
	records[0].Balance, records[511].Owner, records[512].Owner, records[1199].Balance = -1, "too long", "\x00", 5
	for name, write := range map[string]func(*stream.Stream[account]) *stream.Stream[string]{
		"append": func(s *stream.Stream[account]) *stream.Stream[string] {
			return lettersOf[account](stream.To(s, Append[account](db.dsn, "accounts")))
		},
		"exactly once": func(s *stream.Stream[account]) *stream.Stream[string] {
			return lettersOf[account](stream.To(s, Append[account](db.dsn, "accounts", ExactlyOnce("a"))))
		},
		"upsert": func(s *stream.Stream[account]) *stream.Stream[string] {
			return lettersOf[account](stream.To(s, Upsert[account](db.dsn, "accounts")))
		},
		"mirror": func(s *stream.Stream[account]) *stream.Stream[string] {
			changes := stream.Map(s, func(a account) Change[account] { return Change[account]{Op: Insert, Row: a} })
			return lettersOf[Change[account]](stream.To(changes, Mirror[account](db.dsn, "accounts")))
		},
	} {
		db.exec(`TRUNCATE accounts`)
		var mu sync.Mutex
		var got []string
		must(t, run(t, func(env *stream.Env) {
			env.Parallelism(1).Checkpointing(stream.Every(10 * time.Millisecond)).RestartStrategy(stream.NoRestart())
			stream.ForEach(write(stream.From(env, collection.From(records))), func(letter string) error {
				mu.Lock()
				defer mu.Unlock()
				got = append(got, letter)
				return nil
			})
		}))
		db.want(`SELECT count(*) FROM accounts`, "1196")
		for _, want := range [][2]string{
			{"{0 ok -1}", "check constraint"}, {"{511 too long", "too long for type"}, {"{512", "NUL"}, {"{1199", "unique"},
		} {
			matches := func(l string) bool { return strings.Contains(l, want[0]) && strings.Contains(l, want[1]) }
			if len(got) != 4 || !slices.ContainsFunc(got, matches) {
				t.Errorf("%s: the letters %q lack %q", name, got, want)
			}
		}
	}
}

// Each batch repeats keys of the one before, and so waits for the sink's own transaction after each checkpoint.
func TestDuplicatesOfAPreparedTransactionBecomeDeadLetters(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE accounts (id bigint PRIMARY KEY, owner text, balance bigint)`)
	var records []account
	for id := range int64(10_000) {
		if records = append(records, account{id, "first", id}); id%250 == 249 {
			records = append(records, account{id - 249, "again", id})
		}
	}
	for _, parallelism := range []int{1, 3} {
		db.exec(`TRUNCATE accounts`)
		var letters atomic.Int64
		must(t, run(t, func(env *stream.Env) {
			env.Parallelism(1).Checkpointing(stream.Every(10 * time.Millisecond)).RestartStrategy(stream.NoRestart())
			rows := stream.From(env, collection.From(records))
			if parallelism > 1 {
				rows = stream.KeyBy(rows, func(a account) int64 { return a.ID }).Stream()
			}
			sink := stream.To(rows, Append[account](db.dsn, "accounts", ExactlyOnce("a"))).Parallelism(parallelism)
			stream.ForEach(lettersOf[account](sink), func(string) error { letters.Add(1); return nil })
		}))
		db.want(`SELECT count(*) FROM accounts WHERE owner = 'first'`, "10000")
		if n := letters.Load(); n != 40 {
			t.Errorf("%d dead letters of %d subtasks, want 40", n, parallelism)
		}
	}
}

func TestSubtasksThatBlockEachOtherNameTheRemedy(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE accounts (id bigint PRIMARY KEY, owner text, balance bigint)`)
	err := run(t, func(env *stream.Env) {
		env.Parallelism(1).Checkpointing(stream.Every(time.Hour)).RestartStrategy(stream.NoRestart())
		rows := stream.Broadcast(stream.From(env, collection.From([]account{{1, "each subtask", 0}})))
		stream.To(rows, Append[account](db.dsn+" lock_timeout=200", "accounts", ExactlyOnce("a"))).Parallelism(2)
	})
	if err == nil || !strings.Contains(err.Error(), "use KeyBy on that key") {
		t.Errorf("the job has ended with %v, want the advice to use KeyBy", err)
	}
	db.want(`SELECT count(*) FROM accounts`, "0")
}

func lettersOf[T any](sink *stream.StreamSink) *stream.Stream[string] {
	return stream.Map(stream.DeadLetters[T](sink), stream.Letter[T].String)
}
