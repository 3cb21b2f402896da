package web

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/connectors/netty/registertest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/sharedregistry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

func sharedRegistry(t *testing.T) (*fixture, *registry.Memory) {
	m := registry.NewMemory()
	tokens := []Token{{Submitter, "", "0123456789abcdef"}, {Viewer, "", "1123456789abcdef"}}
	return newFixtureWith(t, func(c *Config) { c.Registry, c.Member, c.Tokens = &oneMember{Memory: m}, "jm-1", tokens },
		"rest.auth.type=token", "nettyconnector.registerserver.topic.storage=/ours"), m
}

func TestSharedRegistryOverTLS(t *testing.T) {
	f, _ := sharedRegistry(t)
	server := httptest.NewTLSServer(f.server.Handler())
	defer server.Close()
	dir := t.TempDir()
	file := func(name, content string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	ca := file("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	open := func(t *testing.T, job core.JobID, address, token, truststore string) netty.RegisterServerHandler {
		client, err := sharedregistry.Open(map[string]string{
			"nettyconnector.registerserver.address":    address,
			"nettyconnector.registerserver.token-file": file("token", token),
			"nettyconnector.registerserver.truststore": truststore,
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return netty.HandlerOf(client.For(job))
	}
	registertest.RunLeases(t, func(t *testing.T, job core.JobID) netty.RegisterServerHandler {
		return open(t, job, server.Listener.Addr().String(), "# pipelines\nsubmit 0123456789abcdef\n", ca)
	})
	for want, c := range map[string][2]string{
		"token-file":  {"wrong-0123456789", ca},
		"role submit": {"1123456789abcdef", ca},
		"not trusted": {"0123456789abcdef", ""},
	} {
		_, _, err := open(t, core.JobID{1}, server.URL, c[0], c[1]).Query(t.Context(), "orders")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), c[0]) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestSharedRegistryProtectsOtherEntries(t *testing.T) {
	f, m := sharedRegistry(t)
	local, remote, other := core.JobID{1}, core.JobID{2}, core.JobID{3}
	value := func(job core.JobID, lease string) []byte {
		return []byte(`{"job":"` + job.String() + `","lease-millis":` + lease + `}`)
	}
	cmd := registry.NewCommand(0)
	cmd.Operations = []*pb.RegistryOperation{
		registry.PutBytes(registry.TopicKey("/ours", "local"), value(local, "0")),
		registry.PutBytes(registry.TopicKey("/ours", "leased"), value(other, "1000")),
	}
	revision, err := m.Commit(t.Context(), cmd)
	if err != nil {
		t.Fatal(err)
	}
	change := func(action, name string, revision int64, value []byte) rest.TopicChange {
		return rest.TopicChange{Name: name, Revision: revision, Value: value, Action: action}
	}
	for want, c := range map[string]rest.TopicChange{
		"belongs to job " + local.String(): change(rest.TopicDeleteIfEmpty, "local", revision, nil),
		"belongs to job " + other.String(): change(rest.TopicPut, "leased", revision, value(remote, "1000")),
		"without a lease":                  change(rest.TopicPut, "new", 0, value(remote, "0")),
		"not the name of a topic":          change(rest.TopicPut, "../new", 0, value(remote, "1000")),
		"Unknown action":                   change("move", "new", 0, nil),
	} {
		_, err := f.client.CommitTopics(t.Context(), rest.TopicCommit{ID: want, Job: remote, Changes: []rest.TopicChange{c}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	commit := rest.TopicCommit{ID: "twice", Job: remote, Changes: []rest.TopicChange{change(rest.TopicPut, "new", 0, value(remote, "1000"))}}
	for range 2 { // the first answer may be lost
		if got, err := f.client.CommitTopics(t.Context(), commit); err != nil || got != revision+1 {
			t.Errorf("revision %d, %v, want %d", got, err, revision+1)
		}
	}
}

// Behind a proxy, a subscriber's poll can reach a new registry without any error, so it cannot rely on revisions.
func TestWatchNoticesAReplacedRegistry(t *testing.T) {
	for name, commits := range map[string][2]int{"same revision": {1, 1}, "lower revision": {5, 1}, "higher revision": {1, 5}} {
		t.Run(name, func(t *testing.T) {
			job := core.JobID{1}
			var current atomic.Pointer[http.Handler]
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				(*current.Load()).ServeHTTP(w, r)
			}))
			defer server.Close()
			client, err := sharedregistry.Open(map[string]string{"nettyconnector.registerserver.address": server.URL})
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			h := netty.HandlerOf(client.For(job))
			// replace starts an empty registry, registers the publisher with port, and then creates unrelated topics.
			replace := func(port, others int) {
				f := newFixtureWith(t, func(c *Config) { c.Registry, c.Member = &oneMember{Memory: registry.NewMemory()}, "jm-1" })
				current.Store(new(f.server.Handler()))
				topic := netty.Topic{Name: "orders", Job: job, Parallelism: 1, LeaseMillis: 60_000}
				err := h.CreateTopicNode(t.Context(), topic)
				if err == nil {
					_, err = h.Register(t.Context(), "orders", netty.RegisterRecord{Job: job, Parallelism: 1, Port: port})
				}
				for i := range others {
					topic.Name = fmt.Sprint("other", i)
					err = errors.Join(err, h.CreateTopicNode(t.Context(), topic))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			replace(1, commits[0])
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second) // shorter than the timeout of a poll
			defer cancel()
			var ports []int
			_ = h.Watch(ctx, "orders", func(p netty.Publisher, _ bool) {
				if ports = append(ports, p.Subtasks[0].Port); len(ports) == 1 {
					replace(2, commits[1])
				} else {
					cancel()
				}
			})
			if !slices.Equal(ports, []int{1, 2}) {
				t.Errorf("the subscriber has seen the ports %v", ports)
			}
		})
	}
}
