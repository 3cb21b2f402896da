package session_test

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// ask takes a | in a script for the cursor.
func ask(q sqljob.Question, script string) sqljob.Answer {
	if before, after, found := strings.Cut(script, "|"); found {
		script, q.At = before+after, new(len(utf16.Encode([]rune(before))))
	}
	q.Script.Name, q.Script.Text = "s", []byte(script)
	a, _ := session.Answer(q)
	return a
}

func TestAnswerRunsTheStatementAtTheCursor(t *testing.T) {
	const views = "CREATE VIEW v AS SELECT '😀😀😀' AS a;\nSELECT nope;\n"
	for script, want := range map[string]string{
		"SELECT a FROM v;|\nSELECT 2 AS b": "a", "SELECT a FROM v; |\nSELECT 2 AS b": "a",
		"SELECT a FROM v;\n|SELECT 2 AS b": "b", "SELECT a FROM v;\n-- end\n|": "a", "SELECT a FROM v;S|ELECT 2 AS b": "b",
		"SELECT a FROM v; -- look|\nSELECT 2 AS b": "a", "SELECT a FROM v; /* lo|ok */\r\nSELECT 2 AS b": "a",
		"SELECT a FROM v; /* next */ SELECT| 2 AS b": "b", "SELECT a FROM v; -- look\n-- next|\nSELECT 2 AS b": "b",
	} {
		if a := ask(sqljob.Question{}, views+script); a.Error != "" || a.Columns[0].Name != want || a.Job.Index != 0 ||
			strings.Contains(a.Job.Shown, "nope") {
			t.Errorf("%q: %s %+v", script, a.Error, a.Columns)
		}
	}
	if a := ask(sqljob.Question{}, views+"SELECT |b FROM v"); !strings.HasPrefix(a.Error, "s:3:8: unknown column b") {
		t.Errorf("the error is %q", a.Error)
	}
	if a := ask(sqljob.Question{Explain: true}, views+"SELECT |a FROM v"); a.Job != nil || len(a.Rows) != 1 {
		t.Errorf("the plan is %q: %s", a.Rows, a.Error)
	}
}

func TestAnswerMarksAScriptThatDoesNotParse(t *testing.T) {
	a := ask(sqljob.Question{Check: true}, "CREATE VIEW v AS SELECT '😀' AS a;\nSELECT FROM v")
	if len(a.Marks) != 1 || a.Marks[0].At != 42 || fmt.Sprint(a.Vocabulary.Tables) != "[{v [{a CHAR(1) NOT NULL}]}]" {
		t.Errorf("%+v %+v", a.Marks, a.Vocabulary.Tables)
	}
}

func TestOverridesLastForOneStatement(t *testing.T) {
	first := ask(sqljob.Question{}, "SET 'pipeline.name' = 'of the session'")
	overrides := map[string]string{"pipeline.name": "it's mine"}
	second := ask(sqljob.Question{Script: first.Next, Overrides: overrides}, "CREATE VIEW v AS VALUES (1); SELECT 1")
	third := ask(sqljob.Question{Script: second.Next}, "SELECT * FROM v")
	for want, a := range map[string]sqljob.Answer{"it's mine": second, "of the session": third} {
		if j, err := session.JobAt(a.Job.Script, a.Job.Settings, a.Job.Index); err != nil || j.Name != want {
			t.Errorf("want the job %q: %v", want, err)
		}
	}
}
