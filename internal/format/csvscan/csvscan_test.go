package csvscan

import (
	"encoding/csv"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestSplitAgreesWithEncodingCSV(t *testing.T) {
	long := strings.Repeat("long", 9)
	parts := []string{",", ",", ",", ",", ",", `,"a,b",`, `,"",`, `"`, "a", "-", "\xac", "\x00", long}
	r, d := rand.New(rand.NewPCG(1, 2)), Dialect{Delimiter: ',', Quote: '"'}
	for range 30000 {
		record := ""
		for range 1 + r.IntN(20) {
			record += parts[r.IntN(len(parts))]
		}
		record = record[r.IntN(2) : len(record)-r.IntN(min(len(record), 2))]
		want, err := csv.NewReader(strings.NewReader(record)).Read()
		cells := max(len(want)+r.IntN(3)-1, 1)
		usual := err == nil && cells == len(want) && !strings.Contains(strings.Join(want, ""), `"`)
		text, limits := `",`+record+strings.Repeat(`,"`, r.IntN(50)), make([]int, cells+1)
		if ok := d.Split(text, 2, 2+len(record), limits); ok != usual && record != "" {
			t.Fatalf("%q as %d cells: got %v", record, cells, ok)
		}
		var got []string
		for i := 0; i < cells && usual; i++ {
			from, to := d.Unquote(text, limits[i], limits[i+1])
			got = append(got, text[from:to])
		}
		if usual && !slices.Equal(got, want) {
			t.Fatalf("%q: got %q, want %q", record, got, want)
		}
	}
}

func TestBothWaysFindTheSameDelimiters(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 30000 {
		d, text, rarity := Dialect{Delimiter: byte(r.Uint32())}, make([]byte, r.IntN(400)), 1+r.IntN(100)
		for i := range text {
			text[i] = d.Delimiter + byte(r.IntN(rarity))
		}
		to, size := r.IntN(len(text)+1), 1+r.IntN(100)
		from, first := r.IntN(to+1), 1+r.IntN(size)
		got, want := make([]int, size+1), make([]int, size+1) // the last ones must stay zero
		n := d.find(string(text), from, to, got[:size], first)
		wanted := d.findWithWords(string(text), from, to, want[:size], first)
		if min(n, size+1) != wanted || got[size] != 0 || n <= size && !slices.Equal(got, want) {
			t.Fatalf("%q in %q: got %d with %v, want %d with %v", d.Delimiter, text[from:to], n, got, wanted, want)
		}
	}
}
