package pebble

import (
	"context"
	"math/rand/v2"
	"testing"
)

func (s *storage) Sizes(context.Context) (map[string]int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sizes := map[string]int64{}
	for path, data := range s.files {
		sizes[path] = int64(len(data))
	}
	return sizes, nil
}

func TestLostSharedFilesAreUploadedAgain(t *testing.T) {
	d := smallSegments(t, 8<<20)
	s, files := openStore(t, d), newStorage()
	if err := s.Table([]byte{2}, true); err != nil {
		t.Fatal(err)
	}
	rng, model := rand.New(rand.NewPCG(1, 2)), map[string]string{}
	change(t, s, model, rng, 1, 1000)
	changeTable(t, s, model, rng, 2, 6000)
	manifestOf(t, begin(t, s, 1, false, files))
	s.Completed(1)
	for i, damage := range []func(path string){
		func(path string) { delete(files.files, path) },
		func(path string) { files.files[path] = files.files[path][1:] },
	} {
		if files.count() < 2 {
			t.Fatal("want shared files of the database and of the log")
		}
		for path := range files.files {
			damage(path)
		}
		id := int64(2 + i)
		manifest := manifestOf(t, begin(t, s, id, false, files))
		s.Completed(id)
		restored := openStore(t, d)
		restored.Restore(t.Context(), files, false)
		kv, _, err := restored.Earlier(manifest, []byte{1}, false)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, "the checkpoint after the loss", content(t, kv), model)
	}
}
