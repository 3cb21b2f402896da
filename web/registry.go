package web

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// Registry is the part of the HA registry that the server uses. registry/node.Node implements it.
type Registry interface {
	registry.Registry
	registry.Group
}

const (
	maxEntries   = 1000 // per response
	maxValueText = 2048 // longer values are shown as a hex prefix
	changeWait   = 90 * time.Second
)

// registryKinds are all kinds, in the order in which they are shown.
func registryKinds() []pb.RegistryKind {
	var all []pb.RegistryKind
	for k := range pb.RegistryKind_name {
		if k != 0 {
			all = append(all, pb.RegistryKind(k))
		}
	}
	slices.Sort(all)
	return all
}

func noRegistry() error {
	return status(http.StatusNotFound, "This JobManager runs in embedded mode and has no registry.")
}

func noMember(id string) error {
	return status(http.StatusNotFound, "There is no JobManager %s, or it has never started: see /registry/members.", show(id))
}

// registryState responds from local state, so it also works without a leader or during a network partition.
func (s *Server) registryState(context.Context, *query) (any, error) {
	if s.cfg.Registry == nil {
		return nil, noRegistry()
	}
	m := s.cfg.Registry.Status()
	out := rest.Registry{Term: m.Term, CommitIndex: m.CommitIndex, AppliedIndex: m.Applied, Revision: m.Revision, Member: s.cfg.Member, Problem: s.cfg.Registry.Problem()}
	if l := m.Leader; l.GetEpoch() != 0 {
		out.Leader = &rest.RegistryLeader{Member: l.GetMember(), Epoch: l.GetEpoch(), RPC: l.GetRpcAddress(), REST: l.GetRestAddress()}
	}
	return out, nil
}

func (s *Server) registryMembers(ctx context.Context, _ *query) (any, error) {
	if s.cfg.Registry == nil {
		return nil, noRegistry()
	}
	m, err := s.cfg.Registry.Members(ctx)
	if err != nil {
		return nil, err
	}
	out := rest.RegistryMembers{Members: []rest.RegistryMember{}}
	for _, x := range m.GetMembers() {
		out.Members = append(out.Members, rest.RegistryMember{
			ID: x.GetId(), Incarnation: x.GetIncarnation(), Address: x.GetRaftAddress(), RPC: x.GetRpcAddress(), REST: x.GetRestAddress(),
			Voter: x.GetVoter(), Leader: x.GetLeader(), Reached: x.GetReached(), Applied: x.GetApplied(), Lag: x.GetLag(),
			Problem: x.GetProblem(),
		})
	}
	return out, nil
}

// memberAddress is the URL of the REST server of a JobManager.
func (s *Server) memberAddress(ctx context.Context, id string) (string, error) {
	if s.cfg.Registry == nil {
		return "", noRegistry()
	}
	key, m := registry.MemberKey(id), &pb.RegistryMember{}
	entries, _, err := s.cfg.Registry.Read(ctx, &pb.ReadEntriesRequest{Kind: key.GetKind(), Name: key.GetName(), Stale: true})
	if err == nil && len(entries) == 0 {
		err = noMember(id)
	}
	if err == nil {
		err = registry.Decode(entries[0], m)
	}
	return m.GetRestAddress(), err
}

// registryEntries lists entries from the local replica, which may lag. With stale=false it reads up-to-date values.
func (s *Server) registryEntries(ctx context.Context, q *query) (any, error) {
	if s.cfg.Registry == nil {
		return nil, noRegistry()
	}
	limit, err := q.queryInt("limit", 1, maxEntries)
	if err != nil {
		return nil, err
	}
	limit = min(limit, maxEntries)
	kinds := registryKinds()
	if name := q.values.Get("kind"); name != "" {
		kinds = slices.DeleteFunc(kinds, func(k pb.RegistryKind) bool { return registry.KindName(k) != name })
		if len(kinds) == 0 {
			return nil, invalid("Cannot resolve query parameter (kind) from value %q: expected one of %s", show(name), strings.Join(kindNames(), ", "))
		}
	}
	if len(kinds) > 1 && q.values.Get("after") != "" {
		return nil, invalid("The query parameter after requires the parameter kind.")
	}
	out := rest.RegistryEntries{Entries: []rest.RegistryEntry{}}
	for _, kind := range kinds {
		entries, revision, err := s.cfg.Registry.Read(ctx, &pb.ReadEntriesRequest{Kind: kind, Below: q.values.Get("below"), After: q.values.Get("after"), Stale: q.values.Get("stale") != "false"})
		if err != nil {
			return nil, err
		}
		out.Revision = cmp.Or(out.Revision, revision)
		for _, e := range entries {
			if len(out.Entries) == limit {
				out.More = true
				return out, nil
			}
			out.Entries = append(out.Entries, rest.RegistryEntry{
				Kind: registry.KindName(kind), Name: e.GetKey().GetName(), Revision: e.GetRevision(), Created: e.GetCreated(), Bytes: len(e.GetValue()), Value: readable(e),
			})
		}
	}
	return out, nil
}

func kindNames() []string {
	var names []string
	for _, k := range registryKinds() {
		names = append(names, registry.KindName(k))
	}
	return names
}

// readable renders an entry's value for display. Job graphs and results are only summarized, because they are large and
// a job's configuration is private.
func readable(e *pb.RegistryEntry) json.RawMessage {
	var v any
	var err error
	switch e.GetKey().GetKind() {
	case pb.RegistryKind_REGISTRY_KIND_MEMBER:
		m := &pb.RegistryMember{}
		err = registry.Decode(e, m)
		v = map[string]string{"incarnation": m.GetIncarnation(), "address": m.GetRaftAddress(), "rpc-address": m.GetRpcAddress(), "rest-address": m.GetRestAddress()}
	case pb.RegistryKind_REGISTRY_KIND_JOB:
		j := &pb.RegisteredJob{}
		err = registry.Decode(e, j)
		v = readableJob(j)
	case pb.RegistryKind_REGISTRY_KIND_CHECKPOINTS:
		c := &pb.CheckpointPointers{}
		err = registry.Decode(e, c)
		v = readablePointers(c)
	case pb.RegistryKind_REGISTRY_KIND_RESULT:
		r := &pb.RegisteredResult{}
		if err = registry.Decode(e, r); err == nil {
			result := map[string]any{"cleaned": r.GetCleaned(), "program": hex.EncodeToString(r.GetProgram())}
			if json.Valid(r.GetSummary()) && len(r.GetSummary()) > 0 {
				result["summary"] = json.RawMessage(r.GetSummary())
			}
			v = result
		}
	case pb.RegistryKind_REGISTRY_KIND_OPERATION:
		o := &pb.RegisteredOperation{}
		err = registry.Decode(e, o)
		v = readableOperation(o)
	case pb.RegistryKind_REGISTRY_KIND_UPLOAD:
		u := &pb.RegisteredUpload{}
		err = registry.Decode(e, u)
		v = map[string]any{"program": hex.EncodeToString(u.GetProgram()), "at": u.GetAtMillis()}
	default:
		v = text(masked(e.GetValue()))
	}
	if err != nil {
		v = map[string]string{"unreadable": err.Error()}
	}
	b, err := json.Marshal(v)
	if err != nil {
		b, _ = json.Marshal(map[string]string{"unreadable": err.Error()}) // strings always marshal
	}
	return b
}

// masked hides the secrets in a JSON object, such as the one with which a topic's subscribers authenticate.
func masked(value []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(value, &fields) != nil {
		return value
	}
	hidden := false
	for name := range fields {
		if conf.IsSecret(name) {
			fields[name], hidden = json.RawMessage(`"`+conf.Masked+`"`), true
		}
	}
	if b, err := json.Marshal(fields); err == nil && hidden {
		return b
	}
	return value
}

func readableOperation(o *pb.RegisteredOperation) any {
	v := map[string]any{"done": o.GetOutcome().GetDone(), "at": o.GetAtMillis()}
	for name, text := range map[string]string{"subject": o.GetSubject(), "location": o.GetOutcome().GetLocation(), "failure": o.GetOutcome().GetFailure().GetMessage()} {
		if text != "" {
			v[name] = text
		}
	}
	return v
}

func readableJob(j *pb.RegisteredJob) any {
	var graph struct {
		Name string `json:"name"`
	}
	_ = json.Unmarshal(j.GetJobGraph(), &graph) // a graph that cannot be read has no name
	out := map[string]any{
		"name": graph.Name, "graph-bytes": len(j.GetJobGraph()), "submitted": j.GetSubmittedMillis(), "digest": hex.EncodeToString(j.GetDigest()),
		"cancel": j.GetCancel(), "restarts": j.GetRestarts(),
	}
	if j.GetRefused() != "" {
		out["refused"] = j.GetRefused()
	}
	return out
}

func readablePointers(c *pb.CheckpointPointers) any {
	type pointer struct {
		Checkpoint int64  `json:"checkpoint"`
		Kind       string `json:"kind"`
		Folder     string `json:"folder"`
		At         int64  `json:"at"`
	}
	completed := []pointer{}
	for _, p := range c.GetCompleted() {
		completed = append(completed, pointer{p.GetCheckpoint(), p.GetKind(), p.GetFolder(), p.GetAtMillis()})
	}
	return map[string]any{"completed": completed, "next": c.GetNext()}
}

// text renders short JSON or text unchanged, and anything else as a hex prefix.
func text(b []byte) any {
	switch {
	case len(b) == 0:
		return nil
	case len(b) <= maxValueText && json.Valid(b):
		return json.RawMessage(b)
	case len(b) <= maxValueText && utf8.Valid(b) && !slices.ContainsFunc(b, func(c byte) bool { return c < ' ' && c != '\n' && c != '\t' }):
		return string(b)
	default:
		return "0x" + hex.EncodeToString(b[:min(len(b), 64)])
	}
}

func (s *Server) changeRegistry(ctx context.Context, q *query, what, member string, in *pb.ChangeMembersRequest) (any, error) {
	if s.cfg.Registry == nil {
		return nil, noRegistry()
	}
	ctx, cancel := context.WithTimeout(ctx, changeWait)
	defer cancel()
	// Just after a restore or another change of members, the one that goes may have the only copy of a binary.
	if in.GetRemove() != "" && s.cfg.SpreadPrograms != nil {
		if err := s.cfg.SpreadPrograms(ctx); err != nil {
			return nil, err
		}
	}
	if err := s.cfg.Registry.ChangeMembers(ctx, in); err != nil {
		return nil, err
	}
	s.log.Info("members of the registry changed by REST", "what", what, "member", show(member), "from", show(q.req.RemoteAddr))
	return struct{}{}, nil
}

func (s *Server) addMember(ctx context.Context, q *query) (any, error) {
	var b rest.RegistryMemberRequest
	if err := q.body(&b); err != nil {
		return nil, err
	}
	return s.changeRegistry(ctx, q, "add member", b.ID, &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Add{Add: &pb.RegistryMember{Id: b.ID, RaftAddress: b.Address}}})
}

func (s *Server) replaceMember(ctx context.Context, q *query) (any, error) {
	var b rest.RegistryMemberRequest
	if err := q.body(&b); err != nil {
		return nil, err
	}
	id := q.params["memberid"]
	return s.changeRegistry(ctx, q, "replace member", id, &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Replace{Replace: &pb.RegistryMember{Id: id, RaftAddress: b.Address}}})
}

func (s *Server) removeMember(ctx context.Context, q *query) (any, error) {
	return s.changeRegistry(ctx, q, "remove member", q.params["memberid"], &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Remove{Remove: q.params["memberid"]}})
}

func (s *Server) changeLeader(ctx context.Context, q *query) (any, error) {
	var b rest.RegistryLeaderRequest
	if err := q.body(&b); err != nil {
		return nil, err
	}
	return s.changeRegistry(ctx, q, "change leader", b.Member, &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Lead{Lead: b.Member}})
}

func (s *Server) backUpRegistry(ctx context.Context, _ *query) (any, error) {
	if s.cfg.BackUpRegistry == nil {
		return nil, noRegistry()
	}
	write, err := s.cfg.BackUpRegistry(ctx)
	if err != nil {
		return nil, err
	}
	return download{"application/zip", write}, nil
}
