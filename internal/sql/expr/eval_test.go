package expr

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func numbers(t *testing.T) *table {
	return new(table).add(t, integer, "0", "2", "NULL", "2147483647").add(t, text, "x", "7", "NULL", "8").
		add(t, types.DecimalOf(38, 0), "1", strings.Repeat("9", 38), "NULL", "-5")
}

func TestGuardsAndOverflows(t *testing.T) {
	for _, c := range []struct {
		sql, want string
		overflows int
	}{
		{"a <> 0 AND 10 / a > 1", "FALSE TRUE NULL FALSE", 0},
		{"a = 0 OR a > 2 OR 10 / a + a > 1", "TRUE TRUE NULL TRUE", 0},
		{"CASE WHEN a = 0 THEN -1 WHEN CAST(b AS INT) = 7 THEN a + 1 ELSE 10 % a END", "-1 3 NULL 10", 0},
		{"IF(a < 5, a + 1, 0)", "1 3 0 0", 0},
		{"COALESCE(NULLIF(a, 2), CAST(b AS INT), -1)", "0 7 -1 2147483647", 0},
		{"CASE WHEN a < 0 THEN 1 / 0 ELSE 1 END", "1 1 1 1", 0},
		{"a IN (0, 10 / a)", "TRUE FALSE NULL FALSE", 0},
		{"a + 1", "1 3 NULL -2147483648", 1},
		{"2147483647 + 1", "-2147483648 -2147483648 -2147483648 -2147483648", 4},
		{"CAST(a AS TINYINT)", "0 2 NULL -1", 1},
		{"CAST(a * 1e1 AS INT)", "0 20 NULL 2147483647", 1},
		{"c + 1", "2 NULL NULL -4", 1},
		{"CAST(c AS DECIMAL(3, 1))", "1.0 NULL NULL -5.0", 1},
		{"TRY_CAST(c AS DECIMAL(3, 1))", "1.0 NULL NULL -5.0", 0},
		{"c > 1.5", "FALSE TRUE NULL FALSE", 0},
		{"c IN (1, 1.5, -5)", "TRUE FALSE NULL TRUE", 0},
	} {
		tb := numbers(t)
		e := tb.must(t, c.sql)
		got, overflows, err := tb.run(e)
		if strings.Join(got, " ") != c.want || overflows != c.overflows || err != nil {
			t.Errorf("%s: got %v, %d overflows, %v; want %s, %d", c.sql, got, overflows, err, c.want, c.overflows)
		}
		tb.FailOnOverflow = true
		if _, _, err := tb.run(tb.must(t, c.sql)); (err != nil) != (c.overflows > 0) {
			t.Errorf("%s with FailOnOverflow: %v", c.sql, err)
		}
	}
}

func TestErrorsNameTheirRow(t *testing.T) {
	for sql, row := range map[string]int{
		"10 / a": 0, "a > 0 AND 10 / (a - 2) > 1": 1, "CASE WHEN a > 0 THEN IF(a > 2, MOD(1, a - a), 0) END": 3,
		"COALESCE(a, 1 / 0)": 2, "CAST(b AS INT)": 0, "1.5 / (a - 2)": 1,
	} {
		tb := numbers(t)
		_, _, err := tb.run(tb.must(t, sql))
		if failed, ok := errors.AsType[*RowError](err); !ok || failed.Row != row {
			t.Errorf("%s: got %#v, want row %d", sql, err, row)
		}
	}
}

// TestQuirks has the right answers for what Flink gets wrong, and the limits.
func TestQuirks(t *testing.T) {
	zone, _ := calendar.Zone("Europe/Berlin")
	for sql, want := range map[string]string{
		"FLOOR(CAST('2024-03-31 03:30:00' AS TIMESTAMP_LTZ(0)) TO DAY)": "2024-03-31 00:00:00",
		"FLOOR(CAST('2024-10-27 23:30:00' AS TIMESTAMP_LTZ(0)) TO DAY)": "2024-10-27 00:00:00",
		"TRY_CAST('2023-02-29' AS TIMESTAMP(0))":                        "NULL",
		"RPAD('go🚀now', 9, '.')":                                        "go🚀now...",
		"OVERLAY('go🚀now' PLACING '**' FROM 2 FOR 3)":                   "g**ow",
		"INITCAP('émile bJöRN')":                                        "Émile Björn",
		"TO_TIMESTAMP('2024-05-06 01:02:03', 'yyyy/MM/dd')":             "NULL",
		"CAST('007' AS DECIMAL(4, 2))":                                  "7.00",
		"REPEAT('ab', 2000000000)":                                      vector.TooLarge("REPEAT").Error(),
		"CAST('a' AS CHAR(2000000000))":                                 "a cast pads values to at most the length 1048576; use STRING or BYTES",
	} {
		if _, got := evaluate(&table{Zone: zone, batch: vector.Batch{Len: 3}}, sql); got != want {
			t.Errorf("%s: got %s, want %s", sql, got, want)
		}
	}
}

func TestPaddingAgreesWithALoop(t *testing.T) {
	texts, paddings := []string{"x", "go🚀now"}, []string{".", "ab", "é🚀-"}
	for n := range 70 {
		tb := new(table).add(t, text, texts...).add(t, integer, fmt.Sprint(n), fmt.Sprint(n))
		for _, padding := range paddings {
			want := map[string][]string{}
			for _, s := range texts {
				runes, cycle := []rune(s), []rune(padding)
				var fill []rune
				for i := range n - len(runes) {
					fill = append(fill, cycle[i%len(cycle)])
				}
				kept := string(runes[:min(n, len(runes))])
				want["LPAD"] = append(want["LPAD"], string(fill)+kept)
				want["RPAD"] = append(want["RPAD"], kept+string(fill))
			}
			for name, rows := range want {
				got, _, err := tb.run(tb.must(t, name+"(a, b, '"+padding+"')"))
				if err != nil || !slices.Equal(got, rows) {
					t.Errorf("%s to %d with %q: got %q, %v; want %q", name, n, padding, got, err, rows)
				}
			}
		}
	}
}

// Integers have a kernel of their own.
func TestEpochsOfIntegersAndDecimalsAgree(t *testing.T) {
	for precision, zeros := range map[string]string{"0": "", "3": "000", "6": "000000"} {
		nines := strings.Repeat("9", len(zeros))
		tb := new(table).add(t, bigint, "-1", "NULL", "9223372036854775807", "-9223372036854775808", "253402300799"+nines,
			"253402300800"+zeros, "-62167219200"+zeros, "-62167219201"+nines)
		tb.Zone = time.UTC
		got, _, err := tb.run(tb.must(t, "TO_TIMESTAMP_LTZ(a, "+precision+")"))
		want, _, _ := tb.run(tb.must(t, "TO_TIMESTAMP_LTZ(CAST(a AS DECIMAL(20, 0)), "+precision+")"))
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("precision %s: got %q, %v, want %q", precision, got, err, want)
		}
	}
}

func TestFormat(t *testing.T) {
	for sql, want := range map[string]string{
		"(a + 1) * 2 - (a - 1) - (-a)": "", "NOT (a = 1 OR b LIKE 'it''s%' ESCAPE '!') AND a IS NULL": "",
		"CASE WHEN a IN (1, 2) THEN UPPER(b) ELSE CAST(a AS STRING) END": "", "MOD(a, 1 + 2)": "a % 3",
	} {
		if want == "" {
			want = sql
		}
		e := numbers(t).must(t, sql)
		if got := e.Format(func(i int) string { return string(rune('a' + i)) }); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if !e.Equal(numbers(t).must(t, want)) || e.Equal(numbers(t).must(t, "a % 4")) {
			t.Errorf("Equal is wrong for %s", sql)
		}
	}
}

func TestClocks(t *testing.T) {
	zone, _ := calendar.Zone("Asia/Tokyo")
	watermark := int64(math.MinInt64)
	rt := &Runtime{
		Zone: zone, Watermark: func() int64 { return watermark },
		Now: func() time.Time { return time.Date(2024, 5, 6, 20, 8, 9, 123456789, time.UTC) },
	}
	check := func(sql, want string) {
		t.Helper()
		tb := new(table).add(t, timestamp, "NULL")
		e := tb.must(t, sql)
		out, err := Compile(e, rt).Eval(&tb.batch)
		if err != nil {
			t.Fatal(err)
		}
		if got := string(display.Append(nil, e.Type, out.Get(0), zone)); got != want || e.Deterministic() {
			t.Errorf("%s: got %s, deterministic %t; want %s", sql, got, e.Deterministic(), want)
		}
	}
	check("NOW()", "2024-05-07 05:08:09.123")
	check("LOCALTIMESTAMP", "2024-05-07 05:08:09.123")
	check("CURRENT_DATE", "2024-05-07")
	check("CURRENT_TIME", "05:08:09")
	check("UNIX_TIMESTAMP()", "1715026089")
	check("CHAR_LENGTH(UUID())", "36")
	check("CURRENT_WATERMARK(a)", "NULL")
	watermark = 1500
	check("CURRENT_WATERMARK(a)", "1970-01-01 00:00:01.500")
}

// bids has the columns of Nexmark's bids: auction, price, channel, url, time and extra.
func bids(t testing.TB) *table {
	var columns [6][]string
	for i := range vector.MaxRows {
		url := fmt.Sprintf("https://www.nexmark.com/ab%d/c_de/fgh/item.htm?query=1", i)
		for c, s := range []string{
			fmt.Sprint(1000 + 7*i), fmt.Sprint(i * i * 37), []string{"Google", "channel-4711"}[i%2],
			url + strings.Repeat("&channel_id=1234567", min(i%10, 1)),
			fmt.Sprintf("2024-05-06 07:08:%02d.%03d", i/100, i%1000),
			strings.Repeat("abdefghijklmnopqrstuvwxyzc", 3)[i%10:],
		} {
			columns[c] = append(columns[c], s)
		}
	}
	tb := new(table)
	for c, typ := range []types.Type{bigint, bigint, text, text, timestamp, text} {
		tb.add(t, typ, columns[c]...)
	}
	return tb
}

var nexmark = []string{
	"b * 0.908", "b * 0.908 > 1000000 AND b * 0.908 < 50000000", "MOD(a, 123) = 0", "DATE_FORMAT(e, 'yyyy-MM-dd')",
	"CASE WHEN HOUR(e) >= 8 AND HOUR(e) <= 18 THEN 'day' WHEN HOUR(e) <= 6 OR HOUR(e) >= 20 THEN 'night' ELSE 'other' END",
	"LOWER(c) IN ('apple', 'google', 'facebook', 'baidu')", "REGEXP_EXTRACT(d, '(&|^)channel_id=([^&]*)', 2)",
	"SPLIT_INDEX(d, '/', 4)", "CHAR_LENGTH(f) - CHAR_LENGTH(REPLACE(f, 'c', ''))", "d LIKE '%item%id=1%'",
}

func TestAllocatesPerBatchAndKeepsStrings(t *testing.T) {
	tb := bids(t)
	for _, sql := range nexmark {
		evaluator := Compile(tb.must(t, sql), &Runtime{})
		if n := testing.AllocsPerRun(5, func() { _, _ = evaluator.Eval(&tb.batch) }); n > 4 {
			t.Errorf("%s allocates %.0f times for a batch", sql, n)
		}
	}
	evaluator := Compile(tb.must(t, "UPPER(d)"), &Runtime{})
	var kept []string
	var view vector.Batch
	for row := range tb.batch.Len {
		view.Slice(&tb.batch, row, row+1)
		out, _ := evaluator.Eval(&view)
		kept = append(kept, out.Strs[0])
	}
	isUpper := func(got, url string) bool { return got == strings.ToUpper(url) }
	if !slices.EqualFunc(kept, tb.batch.Columns[3].Strs, isUpper) {
		t.Error("a later batch changed the strings of an earlier one")
	}
}

func BenchmarkNexmark(b *testing.B) {
	tb := bids(b)
	for _, sql := range nexmark {
		b.Run(display.Prefix(sql, 20), func(b *testing.B) {
			evaluator := Compile(tb.must(b, sql), &Runtime{})
			for b.Loop() {
				_, _ = evaluator.Eval(&tb.batch)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*tb.batch.Len), "ns/row")
		})
	}
}
