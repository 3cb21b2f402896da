package results

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func screenOf(width, height int) Screen {
	return Screen{Hint: "hint", Size: func() (int, int) { return width, height }}
}

// batchOf takes an int for a BIGINT, and a string for a STRING.
func batchOf(columns []types.Field, rows ...[]any) *vector.Batch {
	b := new(vector.Batch)
	for _, c := range columns {
		b.Columns = append(b.Columns, vector.New(c.Type))
	}
	for _, row := range rows {
		for i, v := range row {
			n, _ := v.(int)
			text, _ := v.(string)
			b.Columns[i].Append(vector.Value{Null: v == nil, Int: int64(n), Str: text})
		}
		b.EndRow(vector.Insert)
	}
	return b
}

func TestFittedTable(t *testing.T) {
	number, text := types.Of(types.BigInt), types.String()
	columns := []types.Field{
		{Name: "id", Type: number}, {Name: "city", Type: text}, {Name: "note", Type: text}, {Name: "n", Type: number},
	}
	b := batchOf(columns, []any{1, "東京", "a\tb\x1b", nil}, []any{22, "Oslo", strings.Repeat("語", 20), 1234567})
	for width, want := range map[int]string{
		56: `
┌────────┬────────┬─────────────────────────┬─────────┐
│     id │ city   │ note                    │       n │
│ BIGINT │ STRING │ STRING                  │  BIGINT │
├────────┼────────┼─────────────────────────┼─────────┤
│      1 │ 東京   │ a\tb\x1b                │  <NULL> │
│     22 │ Oslo   │ 語語語語語語語語語語語… │ 1234567 │
└────────┴────────┴─────────────────────────┴─────────┘
2 rows
hint
`,
		40: `
┌────────┬────────┬───┬─────────┐
│     id │ city   │ … │       n │
│ BIGINT │ STRING │ … │  BIGINT │
├────────┼────────┼───┼─────────┤
│      1 │ 東京   │ … │  <NULL> │
│     22 │ Oslo   │ … │ 1234567 │
└────────┴────────┴───┴─────────┘
2 rows, 4 columns (3 shown)
hint
`,
	} {
		var out strings.Builder
		w := NewFitted(&out, screenOf(width, 24), columns, false, nil)
		w.keepEnds(b) // unlike Write, it starts no frame
		if err := w.Close(); err != nil || out.String() != want[1:] {
			t.Errorf("width %d: %v\n%s", width, err, &out)
		}
	}
}

// Random results are written in random batches. The first column numbers the rows.
func TestAnyResultFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // time stands still, so there are no frames
		random := rand.New(rand.NewPCG(3, 4))
		// Each part has a width that the test knows, whatever the library says.
		parts := []string{"a", " ", "語", "e\u0301", "😀", "\x1b[2J", "\r", "\u202e", "\xff"}
		columnsOf := strings.NewReplacer("語", "12", "😀", "12", "\u0301", "")
		for range 300 {
			width, height, total := 20+random.IntN(150), 5+random.IntN(60), random.IntN(60)<<random.IntN(3)
			columns := []types.Field{{Name: "n", Type: types.Of(types.BigInt)}}
			for i := range random.IntN(12) {
				columns = append(columns, types.Field{Name: fmt.Sprint("\a語", i), Type: types.String()})
			}
			rows := make([][]any, total)
			for n := range rows {
				rows[n] = []any{n}
				for range columns[1:] {
					rows[n] = append(rows[n], strings.Repeat(parts[random.IntN(len(parts))], random.IntN(30)))
				}
			}
			var out strings.Builder
			w := NewFitted(&out, screenOf(width, height), columns, random.IntN(2) == 0, nil)
			for some := range slices.Chunk(rows, 1+random.IntN(70)) {
				if err := w.Write(batchOf(columns, some...)); err != nil {
					t.Fatal(err)
				}
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
			lines := strings.Split(out.String(), "\n")
			for _, line := range lines {
				n := len([]rune(columnsOf.Replace(line)))
				if strings.ContainsAny(line, "│─") && (n >= width || n != len([]rune(lines[0]))) ||
					strings.ContainsFunc(line, unicode.IsControl) {
					t.Fatalf("width %d: %q in\n%s", width, line, &out)
				}
			}
			checkEnds(t, out.String(), total)
			if total > maxShownRows && len(lines) > max(height, minShownRows+boxLines) {
				t.Fatalf("height %d:\n%s", height, &out)
			}
		}
	})
}

var numberedRow = regexp.MustCompile(`(?m)^│ +(\d+) │`)

// checkEnds expects the first and the last of some numbered rows, and their count.
func checkEnds(t *testing.T, table string, total int) {
	t.Helper()
	shown := numberedRow.FindAllStringSubmatch(table, -1)
	for i, row := range shown {
		if i >= (len(shown)+1)/2 {
			i += total - len(shown)
		}
		if row[1] != strconv.Itoa(i) {
			t.Fatalf("row %s is in the place of %d:\n%s", row[1], i, table)
		}
	}
	want, cut := fmt.Sprintf("\n%d row", total), total > maxShownRows
	if cut {
		want += fmt.Sprintf("s (%d shown)", len(shown))
	}
	if !strings.Contains(table, want) || cut != strings.Contains(table, "⋮") || !cut && len(shown) != total {
		t.Fatalf("want %q:\n%s", want, table)
	}
}

func TestAFrameHasTheLatestRowsAndIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		w := NewFitted(&out, screenOf(80, 11), columns, false, nil)
		err := w.Write(texts(vector.Insert, "a", "b", "c"))
		time.Sleep(redrawTime)
		synctest.Wait()
		const frame = "│ a      │\n│ ⋮      │\n│ c      │\n└────────┘\n3 rows (2 shown) so far; Ctrl-C stops the query\n"
		w.Incomplete()
		err = errors.Join(err, w.Close())
		_, final, replaced := strings.Cut(out.String(), frame+"\r\x1b[9A\x1b[J")
		if err != nil || !replaced || !strings.HasSuffix(final, "│ c      │\n└────────┘\n3 rows when the query stopped\n") {
			t.Errorf("got %v\n%q", err, &out)
		}
	})
}

func TestAListingLosesNothing(t *testing.T) {
	const id, query = "0123456789abcdef0123456789abcdef", "SELECT page, COUNT(*) FROM clicks GROUP BY page"
	two := []types.Field{{Name: "id", Type: types.String()}, {Name: "name", Type: types.String()}}
	for want, c := range map[string]struct {
		columns []types.Field
		row     []any
	}{
		query + "\n": {two[:1], []any{query}},
		`┌──────────────────────────────────┬──────────────────────────────────┐
│ id                               │ name                             │
├──────────────────────────────────┼──────────────────────────────────┤
│ 0123456789abcdef0123456789abcdef │ SELECT page, COUNT(*) FROM       │
│                                  │ clicks GROUP BY page             │
└──────────────────────────────────┴──────────────────────────────────┘
1 row
`: {two, []any{id, query}},
	} {
		var out strings.Builder
		w := NewListing(&out, screenOf(40, 5), c.columns)
		if err := errors.Join(w.Write(batchOf(c.columns, c.row)), w.Close()); err != nil || out.String() != want {
			t.Errorf("got %v\n%s", err, &out)
		}
	}
}
