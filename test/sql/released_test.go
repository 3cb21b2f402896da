package sql

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	jobchange "github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// A folder testdata/COMMIT has what the code of a release has written. Never replace any of it.
const (
	releaseFolders = "testdata/[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]*"
	writtenFile    = "written.json" // in an archive: the rows that the sinks had got before the savepoint
	uidsFile       = "uids.txt"
)

var addRelease = flag.String("add-release", "", "write the archives and UIDs that testdata/`COMMIT` lacks")

func releasedFiles(t *testing.T, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(releaseFolders + "/" + pattern)
	must(t, err)
	if len(paths) == 0 {
		t.Fatalf("no release has %s", pattern)
	}
	return paths
}

// obstacles are the archives that a job does not take as they are, with a part of its reason. settings make it do so.
var obstacles = map[string]struct{ reason, settings string }{
	// Only a job that takes unaligned checkpoints keeps a materializer that its keys make needless.
	"98e56cd/in_flight": {"unaligned.enabled", "SET 'execution.checkpointing.unaligned.enabled' = 'true';"},
	// That release ran one operator for two different aggregations, so the state of the second does not exist.
	"98e56cd/shared_lookalikes": {reason: `orders.cust #2": state "groups": empty`},
}

// TestReleasedSavepoints restores the state that a release had after the first phase, without consent to lose any. The
// result must be that of a run without a restore. A script has an archive beside it, and may have more under the same
// name in the folders of later releases.
//
//ci:always
func TestReleasedSavepoints(t *testing.T) {
	for i, path := range releasedFiles(t, "*.sql") {
		if *addRelease == "" && leftOutOfQuick(i, 100) { // TestGoldenSavepoints restores each operator.
			continue
		}
		name := strings.TrimSuffix(filepath.Base(path), ".sql")
		t.Run(name, func(t *testing.T) {
			script, want := readFile(t, path), newPhased(t)
			if *addRelease != "" && name != "in_flight" { // Its archive is a checkpoint of blocked sinks.
				addArchive(t, script, filepath.Join("testdata", *addRelease, name+".zip"))
			}
			must(t, want.run(script, phases, "hashmap", false))
			for j, archive := range releasedFiles(t, name+".zip") {
				t.Run(filepath.Base(filepath.Dir(archive)), func(t *testing.T) {
					checkArchive(t, script, archive, backendsOf(i+j), want)
				})
			}
		})
	}
}

func checkArchive(t *testing.T, script, archive string, backends []string, want *phased) {
	t.Helper()
	if o, ok := obstacles[strings.TrimSuffix(strings.TrimPrefix(archive, "testdata/"), ".zip")]; ok {
		p := restored(t, archive)
		if err := p.check(script, p.from).Err(false); err == nil || !strings.Contains(err.Error(), o.reason) {
			t.Fatalf("got %v, want a refusal with %q", err, o.reason)
		}
		if o.settings == "" {
			return
		}
		script = o.settings + script
	}
	// With Pebble, the restored state also goes through a savepoint of today's code.
	firstPhases := map[string]int{"hashmap": phases, "pebble": 2}
	for _, backend := range backends {
		p := restored(t, archive)
		must(t, p.check(script, p.from).Err(false))
		for phase := firstPhases[backend]; phase <= phases; phase++ {
			must(t, p.run(script, phase, backend, false))
		}
		for table := range p.tables {
			sameRows(t, backend+", table "+table, p.rows(table), want.rows(table))
		}
		for _, insert := range strings.Split(script, "INSERT INTO ")[1:] {
			if table := strings.Fields(insert)[0]; len(p.rows(table)) == 0 {
				t.Errorf("%s: table %s is empty", backend, table)
			}
		}
	}
}

// addArchive stores the state of a script after the first phase, unless the archive exists.
func addArchive(t *testing.T, script, path string) {
	t.Helper()
	if _, err := os.Stat(path); err != nil {
		p := newPhased(t)
		must(t, p.run(script, 1, "hashmap", false))
		writeArchive(t, path, p.savepoint(), p.tables)
	}
}

func writeArchive(t *testing.T, path, savepoint string, written map[string][]string) {
	t.Helper()
	rows, err := json.Marshal(written)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(savepoint, writtenFile), rows, 0o644))
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	must(t, archive.AddFS(os.DirFS(savepoint)))
	must(t, archive.Close())
	must(t, os.WriteFile(path, packed.Bytes(), 0o644))
}

// restored returns the connectors as they were when an archive was written. Their next run starts from its savepoint.
func restored(t *testing.T, path string) *phased {
	t.Helper()
	archive, err := zip.OpenReader(path)
	must(t, err)
	defer archive.Close()
	p := newPhased(t)
	p.from = t.TempDir()
	must(t, os.CopyFS(p.from, archive))
	must(t, json.Unmarshal([]byte(readFile(t, filepath.Join(p.from, writtenFile))), &p.tables))
	return p
}

// TestReleasedUIDs checks that each streaming case of the corpus still takes the state that a release has stored for
// it. A line of the file has a case, the digest of its recording, and the UIDs, separated by tabs.
func TestReleasedUIDs(t *testing.T) {
	files, err := filepath.Glob("cases/*.sql")
	must(t, err)
	cases := map[string]testCase{}
	for _, file := range files {
		area := strings.TrimSuffix(filepath.Base(file), ".sql")
		for _, c := range loadCases(t, area) {
			if c.mode == "streaming" && c.Error == "" && area != "quirks" {
				cases[area+"/"+c.name] = c
			}
		}
	}
	if *addRelease != "" {
		writeUIDs(t, filepath.Join("testdata", *addRelease, uidsFile), cases)
	}
	planned := map[string][]string{} // Most cases are in the file of each release.
	for _, path := range releasedFiles(t, uidsFile) {
		lines, compared := slices.Collect(strings.Lines(readFile(t, path))), 0
		for _, line := range lines {
			fields := strings.Split(strings.TrimSpace(line), "\t")
			c := cases[fields[0]]
			if c.Digest != fields[1] { // the case was changed or removed
				continue
			}
			compared++
			t.Run(fields[0], func(t *testing.T) {
				now, known := planned[c.script]
				if !known {
					now = restorableUIDs(t, c.script)
					planned[c.script] = now
				}
				for _, uid := range fields[2:] {
					if !slices.Contains(now, uid) {
						t.Errorf("%s: no operator takes the state of %q; there are %q", path, uid, now)
					}
				}
			})
		}
		if compared < len(lines)*9/10 {
			t.Errorf("%s: only %d of %d cases are still in the corpus", path, compared, len(lines))
		}
	}
}

func writeUIDs(t *testing.T, path string, cases map[string]testCase) {
	t.Helper()
	if _, err := os.Stat(path); err == nil {
		return
	}
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		if uids := restorableUIDs(t, cases[name].script); len(uids) > 0 {
			text = fmt.Appendf(text, "%s\t%s\t%s\n", name, cases[name].Digest, strings.Join(uids, "\t"))
		}
	}
	must(t, os.WriteFile(path, text, 0o644))
}

// restorableUIDs returns the UIDs under which the sources and stateful operators of a script look for their state.
func restorableUIDs(t *testing.T, script string) (uids []string) {
	t.Helper()
	settings := map[string]string{jobchange.PlannerSetting: jobchange.Unversioned} // A restore begins with this.
	plan, err := session.NewPlan(session.Script{Name: "-", Text: []byte(script)}, settings, nil)
	must(t, err)
	for _, j := range plan.Jobs() {
		for _, vertex := range graphOf(t, j).Vertices {
			if vertex.Source {
				uids = append(uids, vertex.Operators[0].UID)
			}
			for _, op := range vertex.Operators {
				for _, s := range op.States {
					if s.Name != sqlstate.Section {
						continue
					}
					description, err := sqlstate.Parse(s.Meta)
					must(t, err)
					if !description.Disposable() {
						uids = append(uids, op.UID)
					}
				}
			}
		}
	}
	slices.Sort(uids)
	return uids
}
