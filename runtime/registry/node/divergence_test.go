package node

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

func TestDivergedMemberStops(t *testing.T) {
	for _, role := range []string{"leader", "follower", "next leader"} {
		inBubble(t, role, func(t *testing.T, g *group, leader *Node) {
			diverged := leader
			if role != "leader" {
				diverged = g.follower()
			}
			// The revisions stay equal; only one value differs.
			for _, n := range g.nodes {
				if _, err := n.replica.Apply(put("b", fmt.Sprint(n == diverged))); err != nil {
					t.Fatal(err)
				}
			}
			mustCommit(t, leader, put("a", "2"))
			sessions := g.leads.count()
			if role == "next leader" {
				time.Sleep(100 * time.Millisecond)
				if err := leader.Resign(t.Context(), diverged.cfg.ID); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(15 * time.Second)
			for _, n := range g.nodes {
				if err := n.Err(); (err != nil) != (n == diverged) {
					t.Fatalf("%s has diverged, and %s reports %v", diverged.cfg.ID, n.cfg.ID, err)
				}
			}
			if text := diverged.Err().Error(); !strings.Contains(text, "registry replace") {
				t.Errorf("no remedy in %q", text)
			}
			if v := value(t, g.leader(diverged.cfg.ID), "b"); v != "false" || g.leads.count() > sessions+1 {
				t.Errorf("b = %q after %d new leader sessions", v, g.leads.count()-sessions)
			}
		})
	}
}

func TestRestoredReplicaHasTheSameDigest(t *testing.T) {
	replica, restored, remove := registry.NewReplica(), registry.NewReplica(), registry.NewCommand(0)
	remove.Operations = append(remove.Operations, registry.Delete(registry.TopicKey("b")))
	for _, cmd := range []*pb.RegistryCommand{put("a", "1"), put("b", "1"), put("a", "2"), put("c", ""), remove} {
		_, err := replica.Apply(cmd)
		check(t, err)
	}
	var b bytes.Buffer
	_, err := replica.Snapshot().WriteTo(&b)
	check(t, errors.Join(err, restored.Restore(&b)))
	if replica.Digest() != restored.Digest() {
		t.Errorf("digest %x, restored %x", replica.Digest(), restored.Digest())
	}
}
