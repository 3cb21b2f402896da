package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/flink-go/flink-go/runtime/cluster"
)

func TestClusterStopShutsDownOnlyAClusterThatItOwns(t *testing.T) {
	peers := []string{
		"high-availability.type=raft", "high-availability.raft.id=a",
		"high-availability.raft.peers=a@127.0.0.1:1/2/3;b@127.0.0.1:4/5/6;c@127.0.0.1:7/8/9",
	}
	for name, c := range map[string]struct {
		defines             []string
		shutsDown, endsJobs bool
	}{
		"temporary registry":   {nil, false, true},
		"separate registry":    {[]string{"high-availability.raft.dir=" + t.TempDir()}, true, true},
		"one of several peers": {peers, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			var isShutDown atomic.Bool
			jobManager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodDelete {
					isShutDown.Store(true)
					_, _ = io.WriteString(w, "{}")
					return
				}
				_, _ = io.WriteString(w, "[]")
			}))
			defer jobManager.Close()
			a := &app{out: io.Discard, err: io.Discard}
			l := &cluster.Local{
				WorkDir: t.TempDir(), Defines: c.defines, JobManagers: []cluster.LocalJobManager{{REST: jobManager.URL}},
			}
			if _, err := a.configOf(l); err != nil {
				t.Fatal(err)
			}
			config, err := a.config()
			if err != nil {
				t.Fatal(err)
			}
			_, areEnded := a.endForGood(t.Context(), config, l)
			if isShutDown.Load() != c.shutsDown || areEnded != c.endsJobs {
				t.Errorf("shut down: %v, jobs ended: %v; want %+v", isShutDown.Load(), areEnded, c)
			}
		})
	}
}
