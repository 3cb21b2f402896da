package file

import (
	"os"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// A link to another file system stands for the mount.
func TestALostMountBelowAWatchedDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	volume, err := os.MkdirTemp("/dev/shm", "") //nolint:usetesting // t.TempDir is on the same file system.
	if err != nil {
		prereq.Missing(t, err.Error())
	}
	t.Cleanup(func() { must(t, os.RemoveAll(volume)) })
	must(t, os.MkdirAll("in/plain", 0o700))
	must(t, os.Symlink(volume, "in/volume"))
	must(t, os.WriteFile("in/plain/a", []byte("a"), 0o600))
	must(t, os.WriteFile("in/volume/b", []byte("bb"), 0o600))
	var state []byte
	restartAndList := func() error {
		c := &config{paths: []string{"in/*[ne]/*"}, watch: time.Second} // This leaves out volume.away.
		l, err := restoreLedger(c, state, func(message, path string) { t.Error(message, path) })
		must(t, err)
		own, mounts := l.roots()
		files, err := c.find(t.Context(), func(_, _ string) {})
		must(t, err)
		next, err := l.judge(t.Context(), files, own, mounts, time.Now())
		if err != nil {
			return err
		}
		return l.accept(next, func(stored []byte) { state = stored }, func(...stream.Split) {})
	}
	must(t, restartAndList())
	mount := unmount(t, "in/volume")
	wantOutOfSight(t, "in/volume", restartAndList())
	mount()
	must(t, os.RemoveAll("in/plain"))
	must(t, restartAndList())
	unmount(t, "in/volume")
	must(t, os.WriteFile("in/volume/"+confirmationFile, nil, 0o600))
	must(t, restartAndList())
}
