package web

import (
	"context"
	"io"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// oneMember is an in-memory registry that records membership changes.
type oneMember struct {
	*registry.Memory
	changed []string
}

func (m *oneMember) Status() registry.Status {
	leader, _ := m.Leader(context.Background(), -1)
	return registry.Status{Leader: leader, Term: 3, CommitIndex: 17, Revision: 5}
}

func (m *oneMember) Members(context.Context) (*pb.RequestMembersResponse, error) {
	return &pb.RequestMembersResponse{
		Members: []*pb.RegistryMember{{Id: "jm-1", Voter: true, Leader: true, Reached: true, RaftAddress: "a:1"}, {Id: "jm-2", Lag: 4}},
	}, nil
}

func (m *oneMember) ChangeMembers(_ context.Context, in *pb.ChangeMembersRequest) error {
	switch c := in.GetChange().(type) {
	case *pb.ChangeMembersRequest_Add:
		m.changed = append(m.changed, "add "+c.Add.GetId()+" "+c.Add.GetRaftAddress())
	case *pb.ChangeMembersRequest_Replace:
		m.changed = append(m.changed, "replace "+c.Replace.GetId()+" "+c.Replace.GetRaftAddress())
	case *pb.ChangeMembersRequest_Remove:
		if c.Remove == "jm/9" {
			return core.E("find member", core.NotFound, c.Remove, io.EOF)
		}
		m.changed = append(m.changed, "remove "+c.Remove)
	case *pb.ChangeMembersRequest_Lead:
		m.changed = append(m.changed, "lead "+c.Lead)
	}
	return nil
}

func (m *oneMember) Problem() string {
	if l, err := m.Leader(context.Background(), -1); err == nil && l.GetEpoch() != 0 {
		return ""
	}
	return "2 of 3 must reach each other"
}

func TestRegistryIsShownAndChanged(t *testing.T) {
	m := &oneMember{Memory: registry.NewMemory()}
	c, err := conf.Load("", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(Config{
		Conf: c, Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(), Registry: m, Member: "jm-1",
		SpreadPrograms: func(context.Context) error {
			m.changed = append(m.changed, "spread")
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	client, err := rest.New(server.URL, rest.Options{RetryFor: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx := t.Context()
	if r, err := client.Registry(ctx); err != nil || r.Leader != nil || !strings.Contains(r.Problem, "2 of 3") {
		t.Errorf("without a leader: %+v, %v", r, err)
	}
	m.Lead(&pb.RegistryLead{Member: "jm-1", RestAddress: "http://a:2"})
	if r, err := client.Registry(ctx); err != nil || r.Leader == nil || r.Leader.REST != "http://a:2" || r.Term != 3 || r.CommitIndex != 17 || r.Member != "jm-1" {
		t.Errorf("with a leader: %+v, %v", r, err)
	}
	members, err := client.RegistryMembers(ctx)
	if err != nil || len(members) != 2 || !members[0].Leader || members[1].Lag != 4 {
		t.Errorf("members %+v, %v", members, err)
	}
	id := core.NewJobID()
	cmd := registry.NewCommand(0)
	cmd.Operations = []*pb.RegistryOperation{
		registry.Put(registry.JobKey(id), &pb.RegisteredJob{JobGraph: []byte(`{"name":"orders","secret":"s3cr3t"}`), Cancel: true}),
		registry.PutBytes(registry.ResultKey(id), []byte{0xff}),
		registry.PutBytes(registry.TopicKey("/ns", "orders", "0"), []byte(`{"host":"h","secret":"s3cr3t"}`)),
		registry.PutBytes(registry.TopicKey("/ns", "orders"), []byte{0, 1, 2}),
	}
	if _, err := m.Commit(ctx, cmd); err != nil {
		t.Fatal(err)
	}
	all, err := client.RegistryEntries(ctx, "", "", "", 0)
	if err != nil || len(all.Entries) != 4 {
		t.Fatalf("entries %+v, %v", all, err)
	}
	for i, want := range []string{`"name":"orders"`, `"unreadable"`, `"0x000102"`, `{"host":"h","secret":"******"}`} {
		if got := string(all.Entries[i].Value); !strings.Contains(got, want) || strings.Contains(got, "s3cr3t") {
			t.Errorf("%s %s is shown as %s, want %s", all.Entries[i].Kind, all.Entries[i].Name, got, want)
		}
	}
	one, err := client.RegistryEntries(ctx, "topic", "ns/", "", 1)
	if err != nil || len(one.Entries) != 1 || !one.More {
		t.Errorf("one topic: %+v, %v", one, err)
	}
	if next, err := client.RegistryEntries(ctx, "topic", "ns/", one.Entries[0].Name, 1); err != nil || len(next.Entries) != 1 || next.More {
		t.Errorf("the next: %+v, %v", next, err)
	}
	if _, err := client.RegistryEntries(ctx, "tpic", "", "", 0); core.KindOf(err) != core.Invalid {
		t.Errorf("an unknown kind: %v", err)
	}
	for _, change := range []func() error{
		func() error { return client.AddRegistryMember(ctx, "jm-3", "c:1") },
		func() error { return client.ReplaceRegistryMember(ctx, "jm-2", "") },
		func() error { return client.RemoveRegistryMember(ctx, "jm-3") },
		func() error { return client.LeadRegistry(ctx, "jm-2") },
	} {
		if err := change(); err != nil {
			t.Error(err)
		}
	}
	got := strings.Join(m.changed, "; ")
	if got != "add jm-3 c:1; replace jm-2 ; spread; remove jm-3; lead jm-2" {
		t.Errorf("changes: %s", got)
	}
	if err := client.RemoveRegistryMember(ctx, "jm/9"); core.KindOf(err) != core.NotFound {
		t.Errorf("removing nobody: %v", err)
	}
}
