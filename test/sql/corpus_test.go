package sql

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/internal/sql/results"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/testkit/icebergtest"
	"github.com/flink-go/flink-go/internal/testkit/leaktest"
)

var (
	settings   = map[string]string{"parallelism.default": "1"}
	withQuirks = flag.Bool("quirks", false, "also compare with the answers that look like Flink bugs")
)

func TestMain(m *testing.M) {
	flag.Func("D", "a setting of all scripts, as `key=value`", func(define string) error {
		key, value, _ := strings.Cut(define, "=")
		settings[key] = value
		return nil
	})
	time.Local = time.UTC
	goleak.VerifyTestMain(leaktest.Patient(m), goleak.Cleanup(func(code int) {
		icebergtest.Stop()
		os.Exit(code)
	}))
}

//ci:always
func TestCorpus(t *testing.T) {
	t.Parallel()
	i := 0
	for area, c := range corpus(t) {
		if i++; leftOutOfQuick(i, 5) {
			continue
		}
		t.Run(area+"/"+c.name+"/"+c.mode, func(t *testing.T) {
			if digest(t, c.script) != c.Digest {
				t.Fatal("the script or its data has no current recording: run ./record")
			}
			if err := c.judge(execute(t, c.script)); err != nil {
				t.Error(err)
				if testing.Verbose() {
					t.Log("\n" + c.script)
				}
			}
		})
	}
}

// execute returns what flink-go sql --json prints.
func execute(t *testing.T, script string) (output []byte, err error) {
	t.Helper()
	defer func() {
		if r := recover(); r != nil { // the other cases still run
			t.Fatalf("panic: %v\n%s", r, debug.Stack())
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out bytes.Buffer
	err = session.Run(ctx, session.Script{Name: "-", Text: []byte(script)}, session.Options{
		Settings: maps.Clone(settings), Warn: func(text string) { t.Log("warning:", text) },
		Results: func(h session.Header) session.ResultWriter { return results.NewJSON(&out, h.Columns, h.Zone) },
	})
	if ctx.Err() != nil {
		t.Fatal("the script does not end")
	}
	return out.Bytes(), err
}

// judge returns why an answer is not right.
func (c *testCase) judge(output []byte, failure error) error {
	switch {
	case failure == nil && c.Error != "":
		return fmt.Errorf("it succeeded, but Flink says: %s", c.Error)
	case failure != nil && (c.Error == "" || strings.Contains(failure.Error(), "runtime error:")):
		return failure
	case failure != nil && !c.namesTheMistake(failure.Error()):
		return fmt.Errorf("the message lacks one of %q: %w", c.words, failure)
	case c.Error != "":
		return nil
	}
	rows, err := materialize(output, c.InsertOnly)
	if err != nil {
		return err
	}
	return c.compare(rows)
}

// namesTheMistake looks for a key word. Quoting the script does not count.
func (c *testCase) namesTheMistake(message string) bool {
	lines := strings.Split(c.script, "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	slices.SortStableFunc(lines, func(a, b string) int { return len(b) - len(a) })
	message = strings.Join(slices.DeleteFunc(strings.Split(message, "\n"), func(line string) bool {
		return slices.Contains(lines, strings.TrimSpace(line))
	}), "\n")
	for _, line := range lines {
		if strings.Contains(line, " ") && len(line) >= 20 {
			message = strings.ReplaceAll(message, strings.TrimRight(line, ";"), "")
		}
	}
	return slices.ContainsFunc(c.words, func(word string) bool {
		pattern := `(?i)(^|[^\pL\pN])` + regexp.QuoteMeta(strings.TrimSpace(word)) + `($|[^\pL\pN])`
		return regexp.MustCompile(pattern).MatchString(message)
	})
}

func equal(a, b row) bool { return a.String() == b.String() }

// materialize applies a changelog and returns the rows that remain, in order of arrival.
func materialize(output []byte, insertOnly bool) (rows []row, err error) {
	for line := range bytes.Lines(output) {
		var change struct {
			Op  string
			Row row
		}
		if err := json.Unmarshal(line, &change); err != nil {
			return nil, fmt.Errorf("%s: %w", line, err)
		}
		if insertOnly && change.Op != "+I" {
			return nil, fmt.Errorf("%s %s in a result that is insert-only in Flink", change.Op, change.Row)
		}
		if change.Op == "+I" || change.Op == "+U" {
			rows = append(rows, change.Row)
		} else if i := slices.IndexFunc(rows, func(r row) bool { return equal(r, change.Row) }); i >= 0 {
			rows = slices.Delete(rows, i, i+1)
		} else {
			return nil, fmt.Errorf("%s retracts the absent row %s", change.Op, change.Row)
		}
	}
	return rows, nil
}

func (r *recording) compare(rows []row) error {
	missing, extra := slices.Clone(r.rows), slices.Clone(rows)
	for _, same := range []func(a, b row) bool{equal, r.similar} {
		missing = slices.DeleteFunc(missing, func(want row) bool {
			i := slices.IndexFunc(extra, func(got row) bool { return same(want, got) })
			if i >= 0 {
				extra = slices.Delete(extra, i, i+1)
			}
			return i >= 0
		})
	}
	var faults []error
	for _, row := range missing[:min(len(missing), 3)] {
		faults = append(faults, fmt.Errorf("missing    %s", row))
	}
	for _, row := range extra[:min(len(extra), 3)] {
		faults = append(faults, fmt.Errorf("unexpected %s", row))
	}
	if faults != nil {
		return fmt.Errorf("%d of %d rows missing, %d unexpected\n%w", len(missing), len(r.rows), len(extra),
			errors.Join(faults...))
	}
	if r.Ordered && !slices.EqualFunc(r.rows, rows, r.similar) {
		return fmt.Errorf("the right rows in the wrong order: %v", rows)
	}
	return nil
}

var (
	looseType = regexp.MustCompile(` (?:(FLOAT|DOUBLE)( NOT NULL)?|(MAP|MULTISET)<.*)$`)
	javaFloat = regexp.MustCompile(`^-?\d+\.\d+(E-?\d+)?$`)
)

func (r *recording) similar(want, got row) bool {
	if len(want) != len(got) {
		return false
	}
	for i, column := range r.Columns {
		if (want[i] == nil) != (got[i] == nil) || want[i] != nil && !similarValues(*want[i], *got[i], column) {
			return false
		}
	}
	return true
}

// similarValues lets the last digits of a float differ, but not its notation, and the order of a map's entries.
func similarValues(want, got, column string) bool {
	kind := looseType.FindStringSubmatch(column)
	switch {
	case want == got || kind == nil || len(got) < 2:
		return want == got
	case kind[1] == "":
		entries := func(s string) []string {
			return append(slices.Sorted(strings.SplitSeq(s[1:len(s)-1], ", ")), s[:1], s[len(s)-1:])
		}
		return !strings.Contains(column, "ARRAY<") && slices.Equal(entries(want), entries(got))
	case !javaFloat.MatchString(want) ||
		!javaFloat.MatchString(got), strings.Contains(want, "E") != strings.Contains(got, "E"):
		return false
	}
	a, _ := strconv.ParseFloat(want, 64)
	b, _ := strconv.ParseFloat(got, 64)
	return math.Abs(a-b) <= map[string]float64{"FLOAT": 1e-6, "DOUBLE": 1e-12}[kind[1]]*max(math.Abs(a), math.Abs(b))
}

func TestJudgeRefusesWrongAnswers(t *testing.T) {
	one, two := "1.0", "2.0"
	c := testCase{Ordered: true, Columns: []string{"x DOUBLE"}, rows: []row{{&one}, {&two}}}
	for changes, right := range map[string]bool{
		"+I 1.0,+I 3.0,-U 3.0,+U 2.0000000000000004": true, "+I 1.0": false, "+I 2.0,+I 1.0": false,
		"+I 1.0,+I 2.0,+I 2.0": false, "+I 1.0,+I 2.001": false, "+I 1.0,+I 2": false, "-D 3.0,+I 1.0,+I 2.0": false,
	} {
		var output []byte
		for change := range strings.SplitSeq(changes, ",") {
			output = fmt.Appendf(output, `{"op":%q,"row":[%q]}`+"\n", change[:2], change[3:])
		}
		if err := c.judge(output, nil); (err == nil) != right {
			t.Errorf("%s: got %v", changes, err)
		}
	}
	c = testCase{script: "SELECT typo FROM t;", words: []string{"typo"}, Error: "no column"}
	if c.judge(nil, errors.New("wrong\n  SELECT typo FROM t;")) == nil ||
		c.judge(nil, errors.New("no column 'typo'")) != nil {
		t.Error("a quoted script must not name the mistake, and a message must")
	}
}
