package job

import (
	"os"
	"strconv"
	"testing"
)

// Jobs of one process may begin at once: only the first uses the descriptor for that, which is another file's when it is closed.
func TestOnlyTheFirstJobTellsOfExecute(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	t.Setenv(EnvExecuteFD, strconv.Itoa(int(w.Fd())))
	began.Store(true)
	if err := (&role{}).begin(); err != nil {
		t.Error(err)
	}
	if err := w.Close(); err != nil {
		t.Errorf("the file of somebody else: %v", err)
	}
}
