package json

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"

	"github.com/flink-go/flink-go/internal/format/jsonstruct"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

const usualClick = `{"ts":1,"user":"u","other":2,"millis":2.5,"tags":["a","b"]}`

// randomClick has the layout of usualClick, and values of all lengths.
func randomClick(r *rand.Rand) string {
	integer := func() string { return fmt.Sprint(int64(r.Uint64()) >> r.IntN(64)) }
	float := func() string { return fmt.Sprintf("%s.%0*d", integer(), r.IntN(6), r.Uint64()>>r.IntN(65)) }
	text := func() string {
		letters := strings.Repeat(integer(), 300)[:r.IntN(1<<r.IntN(9))]
		return `"` + letters + []string{"", "é日本", `\n`, "\u2028", "\xff"}[max(r.IntN(40)-35, 0)] + integer()[1:] + `"`
	}
	tags := make([]string, r.IntN(4)+r.IntN(100)/99*r.IntN(20))
	for i := range tags {
		tags[i] = text()
	}
	kinds := []func() string{integer, float, text}
	return fmt.Sprintf(`{"ts":%s,"user":%s,"other":%s,"millis":%s,"tags":[%s]}`,
		integer(), text(), kinds[r.IntN(3)](), kinds[r.IntN(2)](), strings.Join(tags, ", "[:1+r.IntN(2)]))
}

// The records are compared after later ones and garbage collections, and their texts end near a page that faults.
func TestVectorsAndThePortablePathGiveTheResultsOfEncodingJSON(t *testing.T) {
	end := 2 * os.Getpagesize()
	pages, err := syscall.Mmap(-1, 0, 2*end, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
	if err != nil || syscall.Mprotect(pages[end:], syscall.PROT_NONE) != nil {
		t.Fatal("there is no guard page:", err)
	}
	r, supported := rand.New(rand.NewPCG(13, 14)), jsonstruct.Supported
	defer func() { jsonstruct.Supported, encoder, _ = supported, NewEncoder(), syscall.Munmap(pages) }()
	defer debug.SetGCPercent(debug.SetGCPercent(20))
	nearEnd := func(text string) []byte {
		room := pages[end-len(text)-r.IntN(100):]
		return room[:copy(room, text)]
	}
	for round := 0; round < prereq.Size(60, 300) && !t.Failed(); round++ {
		jsonstruct.Supported = supported && round%4 > 0
		encoder = NewEncoder()
		var d Decoder
		got, want := make([]click, 50), make([]click, 50)
		for i := range got {
			text := randomClick(r)
			cutErr := d.Decode(nearEnd(text[:r.IntN(len(text))]), &got[i])
			err := errors.Join(d.Decode(nearEnd(text), &got[i]), json.Unmarshal([]byte(text), &want[i]))
			if err != nil || cutErr == nil || d.parser.layout.fitted != (jsonstruct.Supported && i > 0) {
				t.Fatalf("%s: %v; cut short: %v; fitted: %t", text, err, cutErr, d.parser.layout.fitted)
			}
			d.parser.layout.credit = maxLayoutCredit
		}
		for i := range got {
			_ = append(got[i].Tags, "This must not reach the next record.")
			if !reflect.DeepEqual(got[i], want[i]) {
				t.Fatalf("got %+v, want %+v", got[i], want[i])
			}
			got[i].User = rawmem.String(nearEnd(got[i].User))
			compareEncoding(t, &got[i], &want[i])
		}
	}
}

func FuzzLayout(f *testing.F) {
	f.Add(usualClick)
	f.Add(randomClick(rand.New(rand.NewPCG(15, 16))))
	f.Fuzz(func(t *testing.T, text string) { compareDecoding(t, reflect.TypeFor[click](), usualClick, text) })
}
