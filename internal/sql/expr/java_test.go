package expr

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// TestJavaPatterns compares regular expressions, formats and date patterns with what testdata/JavaPatterns.java
// recorded.
func TestJavaPatterns(t *testing.T) {
	zone, err := calendar.Zone("Asia/Kolkata")
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile("testdata/java.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(content)) {
		var pair [2]string
		if err := json.Unmarshal([]byte("["+strings.Replace(line, "\t", ",", 1)+"]"), &pair); err != nil {
			t.Fatal(err)
		}
		sql, want := pair[0], pair[1]
		typ, got := evaluate(&table{Zone: zone, batch: vector.Batch{Len: 3}}, sql)
		refused := typ == "ERROR" && strings.Contains(got, "cannot be used to read a time")
		if got != want && !refused {
			t.Errorf("%q: got %q, want %q", sql, got, want)
		}
	}
}

func TestPatternsAreRightOrRefused(t *testing.T) {
	for sql, want := range map[string]string{
		`REGEXP_EXTRACT('ab 12345', '(?U)(\d+)', 1)`:                       "it has the flag U",
		`REGEXP_REPLACE('a😀b', '\uD83D\uDE00', '')`:                        "ab",
		`REGEXP('un café!', '\bcafé\b')`:                                   "TRUE",
		`TO_DATE('2024-10', 'YYYY-ww')`:                                    "2024-03-03",
		`TO_DATE('48-01-01', 'yy-MM-dd')`:                                  "1948-01-01",
		`TO_DATE('2024-03 2', 'yyyy-MM W')`:                                "cannot be used to read a time",
		`TO_TIMESTAMP('2024 3', 'yyyy Q')`:                                 "a quarter needs a month",
		`TO_TIMESTAMP('2024-01-02 03:04:05.6', 'yyyy-MM-dd HH:mm:ss.SSS')`: "2024-01-02 03:04:05.600",
		`TO_TIMESTAMP('2024-01-02 03:04:05.678', 'yyyy-MM-dd HH:mm:ss')`:   "2024-01-02 03:04:05.678",
		`FROM_UNIXTIME(0, 'zzzz')`:                                         "unsupported field zzzz",
		`PRINTF('%s %<s %g', 'a', 1e0)`:                                    "a a 1.00000",
		`PRINTF('%tY', 1)`:                                                 "PRINTF does not support %t",
		`JSON_VALUE('{"a\nb":1,"anb":2}', '$["a\nb"]')`:                    "invalid or not supported",
		`STR_TO_MAP('ab', '', '=')`:                                        "{a=NULL, b=NULL}",
	} {
		typ, got := evaluate(&table{batch: vector.Batch{Len: 3}}, sql)
		if got != want && (typ != "ERROR" || len(want) < len("has the flag") || !strings.Contains(got, want)) {
			t.Errorf("%s: got %s %q, want %q", sql, typ, got, want)
		}
	}
}
