package session_test

import (
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/sql/session"
)

func TestAQueryOnAClusterIsNamedByItsText(t *testing.T) {
	for script, want := range map[string]string{
		"CREATE VIEW v AS VALUES (1);\nSELECT * -- all\n  FROM v;": "SELECT * FROM v",
		"SELECT 'a\nb', 'https://ann:hunter2@host/'":               "SELECT 'a b', 'https://ann:******@host/'",
		"SELECT '" + strings.Repeat("é", 500) + "'":                "SELECT '" + strings.Repeat("é", 56) + "...",
		"SET 'pipeline.name' = 'mine'; SELECT 1":                   "mine",
	} {
		j, err := session.JobAt(session.Script{Name: "test", Text: []byte(script)}, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		if j.Collect(); j.Name != want {
			t.Errorf("%.60q is named %q", script, j.Name)
		}
	}
}
