package shell

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/control/sqljob"
)

func TestComplete(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{"data/a.csv", "data/b c.csv", "data/.hidden", "it's.json", "東京.csv", "x\x1b[2J"} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := &completer{
		vocabulary: sqljob.Vocabulary{Keywords: []string{"ORDER"}, Tables: []sqljob.Table{{Name: "orders"}}},
		topics:     func() []string { return []string{"orders", "shop.paid", "shop.sent", "z\a"} },
	}
	// A typed text has ^ at the cursor. The answer is what stays of its last line, and the candidates.
	for typed, want := range map[string]string{
		"FROM 'd^":                        "FROM '|data/",
		"SELECT 'a' from\n'data/^":        "'data/|a.csv,b c.csv",
		"JOIN 'data/b ^":                  "JOIN 'data/|b c.csv'",
		"DESC 'data/.^":                   "DESC 'data/|.hidden'",
		"FROM 'data/a^'":                  "FROM 'data/|a.csv",
		"FROM 'it''^":                     "FROM '|it''s.json'",
		"('path' = '東^":                   "('path' = '|東京.csv'",
		"t /*+ OPTIONS('path'='d^":        "t /*+ OPTIONS('path'='|data/",
		"f('./d^":                         "f('./|data/",
		"f('file://" + dir + "/d^":        "f('file://" + dir + "/|data/",
		"FROM 'x^":                        "FROM 'x|",
		"FROM 'none/^":                    "FROM 'none/|",
		"WHERE a = 'd^":                   "WHERE a = 'd|",
		"FROM 'a\nd^":                     "d|",
		"('topic' = 'sh^":                 "('topic' = '|shop.paid,shop.sent",
		"('topic' = 'shop.p^":             "('topic' = '|shop.paid'",
		"FROM shop.p^":                    "FROM |`shop.paid`",
		"FROM z^":                         "FROM z|",
		"-- it's\n/* ' */ `'` FROM orde^": "/* ' */ `'` FROM |orders",
		"SELECT or^":                      "SELECT or|orders,ORDER,",
		"FROM\n^":                         "|  ",
	} {
		text, tail, _ := strings.Cut(typed, "^")
		lastLine := strings.LastIndexByte(text, '\n') + 1
		kept, candidates := c.complete(text[:lastLine], text[lastLine:], tail)
		if got := kept + "|" + strings.Join(candidates, ","); got != want {
			t.Errorf("%q: got %q, want %q", typed, got, want)
		}
	}
}
