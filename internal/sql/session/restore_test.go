package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/control/sqljob"
)

func TestASessionKnowsWhichSettingOfASnapshotIsUsedUp(t *testing.T) {
	const tables = "CREATE TABLE a (n INT) WITH ('connector' = 'blackhole'); CREATE TABLE b LIKE a;"
	statements := map[string]string{
		"a": "INSERT INTO a VALUES (1)", "b": "INSERT INTO b VALUES (1)", "query": "SELECT 1",
		"set": "SET 'execution.state-recovery.path' = '/s'", "older": "SET 'execution.savepoint.path' = '/s'",
		"unset": "SET 'execution.state-recovery.path' = ''", "reset": "RESET 'execution.savepoint.path'",
		"all": "RESET", "session": "RESET SESSION", "tables": tables,
	}
	// A session begins with a snapshot if its first word is a key. The refused statements are marked with "!".
	for _, session := range []string{
		"set query a a b! b! unset b", "older a b! set b a!", "set a reset b", "set a session tables set b a!",
		"execution.state-recovery.path a b! older b unset b all b! session tables b!",
		"execution.savepoint.path a b! older b reset b! unset b",
	} {
		words, settings := strings.Fields(session), map[string]string{}
		if statements[words[0]] == "" {
			settings[words[0]], words = "/s", words[1:]
		}
		script, starts := Script{}, sqljob.Starts{}
		for i, word := range append([]string{"tables"}, words...) {
			word, isRefused := strings.CutSuffix(word, "!")
			script.Name, script.Text = "input", []byte(statements[word])
			p, err := NewPlan(script, settings, nil)
			if err != nil {
				t.Fatal(err)
			}
			script, err = p.Next(), p.Admit(t.Context(), starts)
			if isRefused != (err != nil) || isRefused != strings.Contains(fmt.Sprint(err), "still set") {
				t.Errorf("%s: statement %d: %v", session, i, err)
			}
		}
	}
}
