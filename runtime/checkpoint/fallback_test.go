package checkpoint

import (
	"os"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

func TestReadFallback(t *testing.T) {
	fixture, err := os.ReadFile("testdata/fallback-v1.json")
	if err != nil {
		t.Fatal(err)
	}
	const at = "mem://test/job/chk-8"
	read := func(url, content string) (Fallback, error) {
		r := storage.NewRegistry(map[string]storage.Scheme{"mem": &storage.Memory{}})
		folder, err := r.Open(t.Context(), url)
		if err == nil {
			err = folder.Put(t.Context(), fallbackName, []byte(content))
		}
		if err != nil {
			t.Fatal(err)
		}
		return ReadFallback(t.Context(), r, url)
	}
	whole := strings.TrimSpace(string(fixture))
	got, err := read(at, whole)
	if err != nil || got != (Fallback{Of: at, Path: "mem://test/job/chk-7", Owned: true}) {
		t.Errorf("%+v, %v", got, err)
	}
	refuses := func(url, content string) {
		got, err := read(url, content)
		if core.KindOf(err) != core.Invalid || got != (Fallback{}) {
			t.Errorf("%s with %q: %+v, %v", url, content, got, err)
		}
	}
	refuses("mem://test/copy/chk-8", whole)
	refuses(at, strings.Replace(whole, `"version":1`, `"version":2`, 1))
	refuses(at, "null")
	for n := range len(whole) {
		refuses(at, whole[:n])
	}
}
