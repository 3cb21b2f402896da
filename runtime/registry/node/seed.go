package node

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// A registry is restored, recovered or migrated by founding a new group with the state of the old one. The group begins
// with one member, which admits its peers as they start.

const (
	invitedPrefix = "cluster/invited/" // a peer's ID follows; the entry is deleted once the peer has a vote
	replacedName  = "cluster/replaced" // the server IDs of earlier groups, one per line
	maxReplaced   = 64                 // keeps a handshake within maxGreeting
	seedTerm      = 2                  // A store in term 1 and without entries counts as new.
)

// Load reads the registry in the directory of a stopped member. If that was the only member, the state is complete.
// Otherwise it may lack the latest changes, or have some that were never committed. The error is of kind NotFound if
// the directory has no registry, and Conflict if its member is running.
func Load(dir string) (state *registry.FSM, complete bool, err error) {
	none := core.E("read registry", core.NotFound, dir, errors.New("the directory has no registry"))
	if _, err := os.Stat(filepath.Join(dir, snapshotsDir)); errors.Is(err, os.ErrNotExist) {
		return nil, false, none
	}
	n, err := openStopped(Config{ID: "reader", Dir: dir})
	if err != nil {
		return nil, false, err
	}
	defer func() { err = errors.Join(err, n.store.Close()) }()
	if fresh, err := n.store.isNew(); err != nil || fresh {
		return nil, false, cmp.Or[error](err, none)
	}
	me, err := n.storedIdentity()
	if err != nil {
		return nil, false, errDamaged(dir, true, err)
	}
	n.server = serverID(me.ID, me.Incarnation)
	if err := n.openSnapshots(); err != nil {
		return nil, false, err
	}
	state, group, err := n.replay()
	if err != nil {
		return nil, false, errDamaged(dir, true, err)
	}
	return state, len(group.Servers) == 1 && group.Servers[0].ID == n.server, nil
}

// openStopped returns a Node that has its store, and does not run.
func openStopped(cfg Config) (*Node, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	s, err := openStore(filepath.Join(cfg.Dir, "log.db"), true)
	return &Node{cfg: cfg, store: s}, err
}

// replay applies the whole log to the newest snapshot.
func (n *Node) replay() (state *registry.FSM, group raft.Configuration, err error) {
	all, err := n.snapshots.List()
	if err != nil {
		return nil, group, err
	}
	state, next := registry.NewFSM(), uint64(1)
	if len(all) > 0 {
		meta, content, err := n.snapshots.Open(all[0].ID)
		if err != nil {
			return nil, group, err
		}
		defer content.Close()
		if state, err = registry.Restore(content); err != nil {
			return nil, group, err
		}
		group, next = meta.Configuration, meta.Index+1
	}
	last, err := n.store.LastIndex()
	for ; err == nil && next <= last; next++ {
		var entry raft.Log
		if err = n.store.GetLog(next, &entry); err != nil {
			break
		}
		switch entry.Type {
		case raft.LogConfiguration:
			group = raft.DecodeConfiguration(entry.Data)
		case raft.LogCommand:
			var cmd *pb.RegistryCommand
			if cmd, err = decode(entry.Data); err == nil {
				_, err = state.Apply(cmd)
			}
		default:
		}
	}
	return state, group, err
}

// Seed creates the directory of a member that founds a new group with state, which it changes. It uses the ID, Dir,
// Cluster, Address and Peers of cfg. The members that state lists stop when they meet the new group.
func Seed(cfg Config, state *registry.FSM) (err error) {
	if _, err := state.Apply(regroup(cfg, state)); err != nil {
		return err
	}
	syncDirs, err := makeDir(cfg.Dir)
	if err != nil {
		return err
	}
	n, err := openStopped(Config{ID: cfg.ID, Dir: cfg.Dir, Cluster: cfg.Cluster})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.store.Close()) }()
	if n.server, n.fresh, err = n.identify(); err != nil {
		return err
	}
	if !n.fresh {
		return core.E("create registry", core.AlreadyExists, cfg.Dir, errors.New("the directory has one"))
	}
	if err := n.openSnapshots(); err != nil {
		return err
	}
	address, transport := raft.NewInmemTransport(raft.ServerAddress(cmp.Or(cfg.Address, cfg.ID)))
	group := raft.Configuration{Servers: []raft.Server{{ID: n.server, Address: address}}}
	sink, err := n.snapshots.Create(1, 1, seedTerm, group, 1, transport)
	if err != nil {
		return err
	}
	if err := (snapshot{state.Snapshot()}).Persist(sink); err != nil {
		return err
	}
	return errors.Join(n.store.SetUint64([]byte(termKey), seedTerm), syncDirs())
}

// regroup returns the command that retires the members in state, and invites the peers of cfg.
func regroup(cfg Config, state *registry.FSM) *pb.RegistryCommand {
	cmd := registry.NewCommand(0)
	replaced := strings.Fields(string(state.Entry(registry.CounterKey(replacedName)).GetValue()))
	members, _ := state.Read(&pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_MEMBER}, 0)
	for _, e := range members {
		m := &pb.RegistryMember{}
		if registry.Decode(e, m) == nil {
			replaced = append(replaced, string(serverID(m.GetId(), m.GetIncarnation())))
		}
	}
	invited, _ := state.Read(invitations(), 0)
	for _, e := range slices.Concat(members, invited) {
		cmd.Operations = append(cmd.Operations, registry.Delete(e.GetKey()))
	}
	put := func(name, value string) {
		cmd.Operations = append(cmd.Operations, registry.PutBytes(registry.CounterKey(name), []byte(value)))
	}
	put(replacedName, strings.Join(replaced[max(0, len(replaced)-maxReplaced):], "\n"))
	for _, p := range cfg.Peers {
		if p.ID != cfg.ID {
			put(invitedPrefix+p.ID, p.Address)
		}
	}
	return cmd
}

func invitations() *pb.ReadEntriesRequest {
	return &pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_COUNTER, Below: invitedPrefix}
}

// admitInvited adds the invited peers while this member leads. It ends when the group has no invitation left.
func (n *Node) admitInvited() {
	for backoff := retry.NewBackoff(bootstrapPause, bootstrapMaxPause); backoff.Wait(n.ctx) == nil; {
		invited, revision := n.replica.Read(invitations())
		if revision > 0 && len(invited) == 0 {
			return
		}
		for _, e := range invited {
			if !n.isLeader() {
				break
			}
			if err := n.admit(e); err != nil {
				n.cfg.Log.Debug("a peer has not joined yet", "err", err)
			}
		}
	}
}

func (n *Node) admit(invitation *pb.RegistryEntry) error {
	id := strings.TrimPrefix(invitation.GetKey().GetName(), invitedPrefix)
	// The operator may have corrected the list of peers since the invitation, or taken this one out.
	at := slices.IndexFunc(n.cfg.Peers, func(p Peer) bool { return p.ID == id })
	if at >= 0 {
		peer := &pb.RegistryMember{Id: id, RaftAddress: n.cfg.Peers[at].Address}
		// Ask first, so that a peer that is down does not hold up the operator's own changes of members.
		other, err := n.streams.ask(n.ctx, id, peer.GetRaftAddress())
		if err != nil {
			return err
		}
		if other.supersedes(n.identity()) {
			n.fail(n.errReplaced(id))
			return nil
		}
		err = n.change(n.ctx, &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Add{Add: peer}})
		if err != nil {
			return err
		}
	}
	cmd := registry.NewCommand(0)
	cmd.Operations = append(cmd.Operations, registry.Delete(invitation.GetKey()))
	_, err := n.Commit(n.ctx, cmd)
	return err
}

// supersedes chooses one group if the operator has seeded several members. The one that was seeded last has the jobs.
func (who identity) supersedes(me identity) bool {
	if who.Fresh || slices.Contains(me.Members, who.Server) || slices.Contains(me.Replaced, who.Server) {
		return false
	}
	return cmp.Or(cmp.Compare(who.Seeded, me.Seeded), cmp.Compare(me.ID, who.ID)) > 0
}

// replaced returns the server IDs of the groups that this one has replaced, and the revision at which it was seeded.
func (n *Node) replaced() (servers []string, seeded int64) {
	entries, _ := n.replica.Read(&pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_COUNTER, Name: replacedName})
	if len(entries) == 0 {
		return nil, 0
	}
	return strings.Fields(string(entries[0].GetValue())), entries[0].GetRevision()
}

func (n *Node) errReplaced(by string) error {
	return core.E("run registry", core.Fenced, n.cfg.Dir, fmt.Errorf("JobManager %s has a registry that has replaced "+
		"this one: move this directory away and start again, to join that registry", by))
}
