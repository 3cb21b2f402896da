package file_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/file"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/connector/shared/connectortest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// byTens writes a millisecond as one byte, to the partition of its ten.
type byTens struct{}

func (byTens) Len(*int) int                                     { return 1 }
func (byTens) Partition(ms *int, _, _ int) string               { return strconv.Itoa(*ms / 10) }
func (byTens) Append(dst []byte, _ *int, _ int) ([]byte, error) { return append(dst, '\n'), nil }

func tenOf(partition string) (time.Time, error) {
	ten, err := strconv.ParseInt(strings.Trim(partition, "t=/"), 10, 64)
	return time.UnixMilli(10 * ten), err
}

// tensJob drives a sink whose partitions get their success files after ten milliseconds.
type tensJob struct {
	*testing.T
	dir    string
	sink   stream.Sink[int]
	writer *connectortest.Writing[int]
}

func newTensJob(t *testing.T, timeOf func(string) (time.Time, error)) *tensJob {
	return tensJobIn(t, t.TempDir(), timeOf)
}

func tensJobIn(t *testing.T, dir string, timeOf func(string) (time.Time, error)) *tensJob {
	return &tensJob{T: t, dir: dir, sink: file.WriteBatches(dir, []string{"t"},
		func() file.BatchEncoder[int] { return byTens{} }, file.RollSize(4), file.SuccessFile("_SUCCESS", false),
		file.DelaySuccessFile(10*time.Millisecond, timeOf))}
}

func (j *tensJob) must(err error) {
	j.Helper()
	if err != nil {
		j.Fatal(err)
	}
}

func (j *tensJob) open(at connectortest.Place, from *snapshot.Restored) {
	j.Helper()
	var err error
	j.writer, err = connectortest.OpenSink(j.T, j.sink, at, from)
	j.must(err)
}

func (j *tensJob) checkpoint(id int64) *snapshot.Restored {
	j.Helper()
	stored, err := j.writer.Snapshot(id, 0)
	j.must(err)
	return snapshot.Restore(id, connectortest.Operator, []*snapshot.Memory{stored})
}

// marked returns the number of success files, each of which must follow all ten rows of its partition.
func (j *tensJob) marked() int {
	j.Helper()
	marks, _ := filepath.Glob(j.dir + "/*/_SUCCESS")
	for _, mark := range marks {
		parts, _ := filepath.Glob(filepath.Dir(mark) + "/part-*")
		rows := 0
		for _, part := range parts {
			content, err := os.ReadFile(part)
			j.must(err)
			rows += len(content)
		}
		if rows != 10 {
			j.Errorf("%s has %d rows", mark, rows)
		}
	}
	return len(marks)
}

func (j *tensJob) wantMarked(n int, when string) {
	j.Helper()
	synctest.Wait()
	if got := j.marked(); got != n {
		j.Errorf("%s: %d success files, want %d", when, got, n)
	}
}

func TestSuccessFilesFollowTheWatermarkAcrossCrashes(t *testing.T) {
	const rows, lag = 50, 7
	for seed := range prereq.Size[uint64](3, 10) {
		synctest.Test(t, func(t *testing.T) {
			random, j := rand.New(rand.NewPCG(seed, 0)), newTensJob(t, tenOf)
			j.open(connectortest.Place{}, nil)
			var stored *snapshot.Restored
			step, saved := 1, 0
			for next := 0; next < rows; step++ {
				j.must(j.writer.Write(next))
				j.must(j.writer.Watermark(int64(next - lag)))
				switch next++; random.IntN(12) {
				case 0:
					j.checkpoint(int64(step)) // It is aborted.
				case 1:
					stored, saved = j.checkpoint(int64(step)), next // The sink does not hear of its completion.
				case 2, 3:
					stored, saved = j.checkpoint(int64(step)), next
					j.must(j.writer.Completed(int64(step)))
					j.marked()
					j.wantMarked((saved-1-lag)/10, fmt.Sprint("seed ", seed, " after a checkpoint"))
				case 4:
					j.must(j.writer.Close())
					j.open(connectortest.Place{Attempt: step}, stored)
					next = saved
					j.wantMarked((saved-1-lag)/10, fmt.Sprint("seed ", seed, " after a crash"))
				}
			}
			j.checkpoint(int64(step))
			j.must(j.writer.Completed(int64(step)))
			j.wantMarked(rows/10-1, "before the end")
			if j.must(j.writer.End()); !j.writer.Uncommitted() {
				t.Error("the sink waits for no last checkpoint")
			}
			j.checkpoint(int64(step + 1))
			j.must(j.writer.Completed(int64(step + 1)))
			j.wantMarked(rows/10, "at the end")
			j.must(j.writer.Close())
		})
	}
}

func TestADelayInProcessingTimeContinuesAfterARestore(t *testing.T) {
	for parallelism, want := range map[int]int{1: 1, 2: 0} {
		synctest.Test(t, func(t *testing.T) {
			j := newTensJob(t, nil)
			j.open(connectortest.Place{}, nil)
			j.must(j.writer.Write(0, 1, 2, 3, 4, 5, 6, 7, 8, 9))
			time.Sleep(9 * time.Millisecond)
			stored := j.checkpoint(1)
			j.must(j.writer.Close())
			j.open(connectortest.Place{Attempt: 1, Parallelism: parallelism}, stored)
			j.wantMarked(0, "within the delay")
			time.Sleep(time.Millisecond)
			j.checkpoint(2)
			j.must(j.writer.Completed(2))
			j.wantMarked(want, "after the delay")
			j.must(j.writer.Close())
		})
	}
}

func TestWithoutCheckpointsASuccessFileWaitsForItsParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTensJob(t, tenOf)
		j.open(connectortest.Place{NoCheckpoints: true}, nil)
		j.must(j.writer.Write(0, 1, 2, 3, 4, 5, 6, 7, 8, 9))
		j.checkpoint(1) // A savepoint has the last two rows.
		j.must(j.writer.Watermark(10))
		j.must(j.writer.Write(11, 12, 13, 14))
		j.wantMarked(0, "with a pending part")
		j.must(j.writer.Completed(1))
		synctest.Wait()
		j.must(j.writer.Write(15, 16, 17, 18, 19, 19))
		j.must(j.writer.Watermark(20))
		j.must(j.writer.Write(21, 22, 23, 24))
		j.wantMarked(1, "with a part in progress")
		j.must(j.writer.Close())
	})
}

func TestASinkWithoutADelayRestoresOneThatHadIt(t *testing.T) {
	j := newTensJob(t, tenOf)
	j.open(connectortest.Place{}, nil)
	j.must(j.writer.Write(1))
	stored := j.checkpoint(1)
	j.must(j.writer.Close())
	j.sink = file.WriteBatches(j.dir, []string{"t"}, func() file.BatchEncoder[int] { return byTens{} })
	j.open(connectortest.Place{Attempt: 1}, stored)
	if left := stored.Unread(); len(left) > 0 {
		t.Errorf("the restore would be refused because of %q", left[0].Name)
	}
	j.must(j.writer.Close())
}

// restoreFixture opens a sink with a stored checkpoint, among the files that its job had written by then. That job had
// committed the rows 0 to 9, and had prepared those from 10 to 19 at the watermark 10. Only its absolute directory was
// replaced, by "out".
func restoreFixture(t *testing.T, name string) *tensJob {
	var fixture struct {
		Files    map[string]string
		Sections []struct {
			snapshot.Section
			Blocks [][]byte
		}
	}
	j := tensJobIn(t, "out", tenOf)
	data, err := os.ReadFile(filepath.Join("testdata", name))
	j.must(err)
	j.must(json.Unmarshal(data, &fixture))
	t.Chdir(t.TempDir())
	for path, content := range fixture.Files {
		j.must(os.MkdirAll(filepath.Dir(path), 0o700))
		j.must(os.WriteFile(path, []byte(content), 0o600))
	}
	stored := new(snapshot.Memory)
	for _, s := range fixture.Sections {
		number := stored.Section(s.Section)
		for _, block := range s.Blocks {
			stored.Block(number, 0, block)
		}
	}
	restored := snapshot.Restore(2, connectortest.Operator, []*snapshot.Memory{stored})
	j.open(connectortest.Place{Attempt: 1}, restored)
	if left := restored.Unread(); len(left) > 0 {
		t.Errorf("the restore would be refused because of %q", left[0].Name)
	}
	return j
}

// Never replace a fixture: a new format gets a new one.
func TestStoredStateOfSuccessFiles(t *testing.T) {
	for name, marks := range map[string][2]int{
		"success-1.json":       {1, 3},
		"success-8dce904.json": {0, 1}, // That release did not store which partitions wait.
	} {
		synctest.Test(t, func(t *testing.T) {
			j := restoreFixture(t, name)
			j.wantMarked(marks[0], name+" after the restore")
			j.must(j.writer.Write(20, 21, 22, 23, 24, 25, 26, 27, 28, 29))
			j.must(j.writer.Watermark(30))
			j.checkpoint(3)
			j.must(j.writer.Completed(3))
			j.wantMarked(marks[1], name+" after a checkpoint")
			if parts, _ := filepath.Glob("out/t=1/part-*"); len(parts) != 3 {
				t.Errorf("%s: the three pending parts have become %q", name, parts)
			}
			j.must(j.writer.Close())
		})
	}
}
