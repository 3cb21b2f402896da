//go:build e2e

package sqlconnectors

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/testkit/mysqltest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// These sequences mix migrations with revoked privileges, removed partitions, colliding keys, cascades and kills. Many
// share one mirror. Each has a partitioned table, two such shards that are merged, or a chain of foreign keys.

// campaign is a mirror with its sequences.
type campaign struct {
	*mirrorJob
	source, target     *sql.DB
	user               string
	isMySQL, isLenient bool
}

// hazards is one sequence.
type hazards struct {
	*campaign
	random  *rand.Rand
	name    string
	copies  []*copied // parents first
	counter int
	history []string
	mends   []string // statements that end the present hazards

	isHidden, collides bool
}

// copied is a table of the target.
type copied struct {
	name    string
	sources []string
	column  string // that migrations change
	// safe has the rows that have arrived and have not changed since. The target must never lose them.
	safe contents
	// removed has the rows that lenient keeps. It may lack those that are not safe.
	removed contents
}

func (h *hazards) exec(format string, args ...any) {
	h.t.Helper()
	statement := fmt.Sprintf(format, args...)
	h.history = append(h.history, statement)
	if _, err := h.source.Exec(statement); err != nil {
		h.t.Fatalf("%s: %v", statement, err)
	}
}

func (h *hazards) pick(all ...string) string { return all[h.random.IntN(len(all))] }

func (h *hazards) dialect(postgres, mySQL string) string {
	if h.isMySQL {
		return mySQL
	}
	return postgres
}

func (h *hazards) rows(tables ...string) (all contents, columns []string) {
	all = contents{}
	for _, table := range tables {
		own, err := all.read(h.source, table)
		must(h.t, err)
		columns = append(columns, own...)
	}
	slices.Sort(columns)
	return all, slices.Compact(columns)
}

func (h *hazards) anyID(table string) string {
	rows, _ := h.rows(table)
	if len(rows) == 0 {
		return "NULL"
	}
	return h.pick(slices.Sorted(maps.Keys(rows))...)
}

// newID is in either partition.
func (h *hazards) newID() int {
	h.counter++
	return h.counter + 1000*h.random.IntN(2)
}

func (c *campaign) newSequence(seed int) *hazards {
	h := &hazards{campaign: c, random: rand.New(rand.NewPCG(uint64(seed), 3)), name: fmt.Sprint("s", seed)}
	layouts := [][][]string{{{"a"}}, {{"a_1", "a_2"}}, {{"a"}}, {{"a_1", "a_2"}}, {{"a"}, {"b"}, {"c"}}}
	layout := layouts[seed%len(layouts)]
	for level, suffixes := range layout {
		to := &copied{name: h.name + suffixes[0][:1], column: "n", removed: contents{}}
		h.copies = append(h.copies, to)
		for _, suffix := range suffixes {
			table, end := h.name+suffix, ")"
			if level > 0 {
				end = ", FOREIGN KEY (p) REFERENCES " + h.copies[level-1].name + " (id) ON UPDATE CASCADE ON DELETE " +
					h.pick("CASCADE", "CASCADE", "SET NULL") + ")"
			} else if len(layout) == 1 {
				end = ") PARTITION BY RANGE (id)" + h.dialect(
					`; CREATE TABLE hi_%[1]s PARTITION OF %[1]s DEFAULT;`+lowPartition,
					"(PARTITION lo VALUES LESS THAN (1000), PARTITION hi VALUES LESS THAN MAXVALUE)")
			}
			h.exec("CREATE TABLE %s (id int PRIMARY KEY, p int, v varchar(20), n int DEFAULT 1"+end, table)
			h.exec(h.dialect("ALTER TABLE %s OWNER TO %s", "GRANT SELECT ON %s TO %s"), table, h.user)
			to.sources = append(to.sources, table)
			for range 6 {
				h.insert(level, table, fmt.Sprint(h.newID()))
			}
		}
	}
	return h
}

const lowPartition = "CREATE TABLE lo_%[1]s PARTITION OF %[1]s FOR VALUES FROM (0) TO (1000)"

func (h *hazards) insert(level int, table, id string) {
	parent := "NULL"
	if level > 0 {
		parent = h.anyID(h.copies[level-1].name)
	}
	h.exec("INSERT INTO %s (id, p, v) VALUES (%s, %s, 'v%d')", table, id, parent, h.random.IntN(1000))
}

// observe follows each change of the rows.
func (h *hazards) observe() {
	for _, to := range h.copies {
		now, _ := h.rows(to.sources...)
		maps.DeleteFunc(to.safe, func(id string, row map[string]string) bool {
			return to.removed[id] == nil && now[id]["v"] != row["v"]
		})
	}
}

func (h *hazards) write() {
	level := h.random.IntN(len(h.copies))
	table := h.pick(h.copies[level].sources...)
	id := h.anyID(table + " WHERE id <> " + sharedID)
	switch h.random.IntN(8) {
	case 0, 1:
		h.exec("DELETE FROM %s WHERE id = %s", table, id)
	case 2, 3:
		h.exec("UPDATE %s SET v = 'u%d' WHERE id = %s", table, h.newID(), id)
	case 4:
		h.exec("UPDATE %s SET id = %d WHERE id = %s", table, h.newID(), id)
	default:
		h.insert(level, table, fmt.Sprint(h.newID()))
	}
	h.observe()
}

func (h *hazards) migrate(to *copied) {
	next := fmt.Sprint("n", h.newID())
	statement := h.pick("ALTER TABLE $T ADD $N int", "ALTER TABLE $T ADD $N int DEFAULT 7",
		"ALTER TABLE $T RENAME COLUMN $C TO $N", "ALTER TABLE $T DROP $C, ADD $N int DEFAULT 8",
		"ALTER TABLE $T DROP $C; ALTER TABLE $T ADD $C int", h.dialect("VACUUM FULL $T", "ALTER TABLE $T FORCE"),
		h.dialect("ALTER TABLE $T ALTER $C TYPE bigint USING $C + id", "ALTER TABLE $T MODIFY $C bigint FIRST"))
	for _, table := range to.sources {
		h.exec("%s", strings.NewReplacer("$T", table, "$C", to.column, "$N", next).Replace(statement))
	}
	if strings.Contains(statement, "$N") {
		to.column = next
	}
}

func (h *hazards) remove(to *copied, table string) {
	statement := h.pick(h.dialect("TRUNCATE lo_%s", "ALTER TABLE %s TRUNCATE PARTITION lo"),
		h.dialect("DROP TABLE lo_%s;"+lowPartition, `ALTER TABLE %s DROP PARTITION lo; ALTER TABLE %[1]s REORGANIZE
			PARTITION hi INTO (PARTITION lo VALUES LESS THAN (1000), PARTITION hi VALUES LESS THAN MAXVALUE)`))
	lost, _ := h.rows(table + " WHERE id < 1000")
	if h.random.IntN(4) == 0 && !h.collides {
		lost, _ = h.rows(table)
		statement = "TRUNCATE %s"
	}
	if h.isLenient {
		maps.Copy(to.removed, lost)
	}
	h.exec(statement, table)
}

// cascade uses the key of a child again, so that the target no longer shows which parent it had.
func (h *hazards) cascade() {
	parent, child := h.copies[0].name, h.copies[1].name
	id := h.anyID(child)
	before, _ := h.rows(child)
	h.exec("DELETE FROM %s WHERE id = %s", parent, cmp.Or(before[id]["p"], "NULL"))
	h.observe()
	after, _ := h.rows(child)
	if len(after) < len(before) && h.random.IntN(2) == 0 {
		h.insert(1, child, id)
	}
}

// sharedID is the key that both shards get.
const sharedID = "5000"

func (h *hazards) step() {
	to := h.copies[h.random.IntN(len(h.copies))]
	table, n := h.pick(to.sources...), h.random.IntN(10)
	switch {
	case n < 2 && !h.isHidden && (h.isMySQL || len(h.copies) == 1): // PostgreSQL cascades with the owner's privileges.
		h.exec("REVOKE SELECT ON %s FROM %s", table, h.user)
		h.isHidden, h.mends = true, append(h.mends, "GRANT SELECT ON "+table+" TO "+h.user)
	case n < 8 && len(h.copies) > 1:
		h.cascade()
	case n < 5:
		h.remove(to, table)
	case n < 8 && len(to.sources) > 1 && !h.collides:
		for _, shard := range to.sources {
			h.insert(0, shard, sharedID)
			h.mends = append(h.mends, fmt.Sprintf("UPDATE %s SET id = %d WHERE id = %s", shard, h.newID(), sharedID))
		}
		h.collides = true
	default:
		h.migrate(to)
	}
	h.observe()
	for range h.random.IntN(4) {
		h.write()
	}
}

// stored fails the test at once if the target has lost a safe row.
func (h *hazards) stored(to *copied) (contents, []string, error) {
	have := contents{}
	columns, err := have.read(h.target, "copy."+to.name)
	lost := have.includes(to.safe, "id")
	if lost != nil {
		h.t.Fatalf("%s has lost rows: %v, after\n%s", to.name, errors.Join(err, lost), strings.Join(h.history, ";\n"))
	}
	return have, columns, err
}

func (h *hazards) reportsHazards(to *copied, status rest.MirroredTable) error {
	_, _, err := h.stored(to)
	if h.collides && !h.isHidden && (status.Phase == "live" || !strings.Contains(status.Error, "id = "+sharedID)) {
		return errors.New("its collision is not reported")
	}
	return err
}

func (h *hazards) isEqual(to *copied, status rest.MirroredTable) error {
	if status.Phase != "live" || status.Error != "" || status.Lag > 0 {
		return errors.New("it is not live")
	}
	have, stored, err := h.stored(to)
	want, columns := h.rows(to.sources...)
	if err := cmp.Or(err, have.includes(want, columns...), have.includes(to.safe, "v")); err != nil {
		return err
	}
	slices.Sort(stored)
	if !h.isLenient && !slices.Equal(stored, columns) {
		return fmt.Errorf("it has the columns %s, want %s", stored, columns)
	}
	admitsDeleted := h.isLenient && strings.Contains(status.Note, "deleted rows may be among them")
	for id := range have {
		if want[id] == nil && to.removed[id] == nil && !admitsDeleted {
			return fmt.Errorf("it still has the deleted row %s", id)
		}
	}
	maps.Copy(want, to.safe)
	to.safe = want
	return nil
}

func (h *hazards) isVerified(to *copied, status rest.MirroredTable) error {
	v := status.Verification
	if v == nil || !v.Done {
		return errors.New("it is not verified")
	}
	if v.Error != "" { // The mirror may notice a migration that has changed no value only now.
		_, err := h.ask("verify", status.Target)
		return errors.Join(err, errors.New(v.Error))
	}
	have, _, err := h.stored(to)
	want, _ := h.rows(to.sources...)
	if fmt.Sprint(v.Differ, v.Rows, *v.TargetRows, v.Kept+v.Unexplained) !=
		fmt.Sprint(0, len(want), len(have), len(have)-len(want)) {
		return fmt.Errorf("verify says %+v of %d and %d rows", *v, len(want), len(have))
	}
	return cmp.Or(err, h.isEqual(to, status))
}

func (c *campaign) awaitAll(all []*hazards, check func(*hazards, *copied, rest.MirroredTable) error) {
	c.t.Helper()
	statuses := map[string]rest.MirroredTable{}
	for _, h := range all {
		for _, to := range h.copies {
			eventually(c.t, func() error {
				status, isKnown := statuses["copy."+to.name]
				err := errors.New("it has no status")
				if isKnown {
					err = check(h, to, status)
				}
				if err == nil {
					return nil
				}
				answer, askErr := c.ask("")
				for _, table := range answer.Tables {
					statuses[table.Target] = table
				}
				return fmt.Errorf("%w: %+v, after\n%s", errors.Join(err, askErr), status, strings.Join(h.history, ";\n"))
			})
		}
	}
}

func (c *campaign) round(all []*hazards, random *rand.Rand) {
	const steps = 2
	// In half of the rounds, the mirror is down for some of the steps.
	total := steps * len(all)
	killAt := random.IntN(2 * total)
	startAt := min(killAt+random.IntN(total), total-1)
	for i := range total {
		if i == killAt {
			c.kill()
		}
		all[i/steps].step()
		if i == startAt && killAt < total {
			c.restart()
		}
	}
	c.awaitAll(all, (*hazards).reportsHazards)
	for _, h := range all {
		for _, statement := range h.mends {
			h.exec("%s", statement)
		}
		h.mends, h.isHidden, h.collides = nil, false, false
	}
	c.awaitAll(all, (*hazards).isEqual)
}

// runHazards takes a function that prepares the source, and returns its section of the file.
func runHazards(t *testing.T, prepare func(t *testing.T, c *campaign) string) {
	const rounds = 3
	total := cmp.Or(*sequences, prereq.Size(10, 300))
	size := min(30, (total+1)/2)
	for first := 0; first < total; first += size {
		t.Run(fmt.Sprint(first), func(t *testing.T) {
			target := newDatabase(t, "")
			c := &campaign{mirrorJob: &mirrorJob{t: t}, target: target.outside(), isLenient: first/size%2 == 0}
			source := prepare(t, c)
			var all []*hazards
			for seed := first; seed < min(first+size, total); seed++ {
				all = append(all, c.newSequence(seed))
			}
			c.mirrorJob = startMirror(t, source, strings.Replace(target.asTarget(), "public.([a-z]+)", `\w+.(s\d+\w)\w*`, 1),
				behavior(map[bool]string{true: "lenient", false: "evolve"}[c.isLenient]))
			c.awaitAll(all, (*hazards).isEqual)
			random := rand.New(rand.NewPCG(uint64(first), 4))
			for range rounds {
				c.round(all, random)
			}
			_, err := c.ask("verify")
			must(t, err)
			c.awaitAll(all, (*hazards).isVerified)
		})
	}
}

func TestMirrorOfGeneratedHazardsOfPostgreSQL(t *testing.T) {
	runHazards(t, func(t *testing.T, c *campaign) string {
		db := newDatabase(t, "")
		db.query(fmt.Sprintf("CREATE ROLE %s LOGIN REPLICATION; GRANT CREATE ON DATABASE %[1]s TO %[1]s", db.name))
		c.source, c.user = db.outside(), db.name
		return strings.Replace(db.mirrored(`s\.*`), "username: postgres", "username: "+c.user, 1)
	})
}

func TestMirrorOfGeneratedHazardsOfMySQL(t *testing.T) {
	server := mysqltest.Shared(t, mysqltest.Versions()[0])
	runHazards(t, func(t *testing.T, c *campaign) string {
		db := server.Database(t, "SELECT 1")
		db.Exec("CREATE USER " + db.Name + "; GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO " + db.Name)
		c.source, c.user, c.isMySQL = openOutside(t, "mysql", db.DSN()+"?multiStatements=true"), db.Name, true
		return strings.Replace(mirroredMySQL(server, db.Name+`.s\.*`), "root", c.user, 1)
	})
}
