package node

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// A group is bootstrapped once, by the peer with the lowest ID, and only if no peer has ever been a member of a group.
// So a JobManager that lost its disk cannot bootstrap a second group. It cannot vote in the first either: the others do
// not know its new incarnation until an administrator runs "registry replace".

const (
	identityKey       = "Identity"
	bootstrapPause    = 100 * time.Millisecond
	bootstrapMaxPause = 2 * time.Second
)

// storedIdentity is the identity that a member persists in its store.
type storedIdentity struct {
	Version     int    `json:"version"`
	Cluster     string `json:"cluster"`
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
}

func serverID(id, incarnation string) raft.ServerID { return raft.ServerID(id + "#" + incarnation) }

// memberOf splits a Raft server ID into member ID and incarnation.
func memberOf(s raft.ServerID) (id, incarnation string) {
	id, incarnation, _ = strings.Cut(string(s), "#")
	return id, incarnation
}

func (n *Node) storedIdentity() (me storedIdentity, err error) {
	b, err := n.store.Get([]byte(identityKey))
	if err == nil {
		err = json.Unmarshal(b, &me)
	}
	return me, err
}

// identify loads this member's identity or creates a new one. fresh reports that it has never been in a group.
func (n *Node) identify() (server raft.ServerID, fresh bool, err error) {
	fresh, err = n.store.isNew()
	if err != nil {
		return "", false, err
	}
	me, err := n.storedIdentity()
	// A start that was refused has left an identity on which nothing depends, so the operator may correct the settings.
	if fresh && (errors.Is(err, errKeyNotFound) || err == nil && me.ID == n.cfg.ID && me.Cluster != n.cfg.Cluster) {
		var random [8]byte
		_, _ = rand.Read(random[:]) // never fails
		me = storedIdentity{Version: 1, Cluster: n.cfg.Cluster, ID: n.cfg.ID, Incarnation: hex.EncodeToString(random[:])}
		b, err := json.Marshal(me)
		if err == nil {
			err = n.store.Set([]byte(identityKey), b)
		}
		if err != nil {
			return "", false, core.E("open registry", core.Internal, n.cfg.Dir, err)
		}
		return serverID(me.ID, me.Incarnation), true, nil
	}
	if err != nil {
		return "", false, errDamaged(n.store.path, n.store.alone, err)
	}
	if me.ID != n.cfg.ID || me.Cluster != n.cfg.Cluster {
		return "", false, core.E("open registry", core.Conflict, n.cfg.Dir, fmt.Errorf(
			"the directory is that of JobManager %s of cluster %q, not of %s of %q: each needs its own; "+
				"to keep its jobs under the new name, run flink-go registry migrate",
			me.ID, me.Cluster, n.cfg.ID, n.cfg.Cluster))
	}
	return serverID(me.ID, me.Incarnation), fresh, nil
}

// bootstrap writes the first log entry, which lists the initial members.
func (n *Node) bootstrap(servers []raft.Server) error {
	err := raft.BootstrapCluster(n.raftConfig(), n.store, n.store, n.snapshots, n.transport, raft.Configuration{Servers: servers})
	if err != nil {
		return core.E("found registry", core.Internal, n.cfg.ID, err)
	}
	return nil
}

// identity returns the state that this member reports to other members.
func (n *Node) identity() identity {
	me := identity{ID: n.cfg.ID, Server: string(n.server), Fresh: n.fresh, Objection: n.objection}
	me.Replaced, me.Seeded = n.replaced()
	for _, p := range n.cfg.Peers {
		me.Peers = append(me.Peers, p.String())
	}
	if r := n.raft.Load(); r != nil {
		_, leader := r.LeaderWithID()
		me.Leader, me.Hears = string(leader), n.streams != nil && n.streams.hasInbound(leader)
		me.Applied, _, _ = n.machine.at()
		me.Applied = max(me.Applied, min(r.AppliedIndex(), r.CommitIndex()))
		me.Digests, me.Polled = n.machine.recent(), n.isPolled()
		if err := n.store.full(); err != nil {
			me.Disk = "its disk takes no entry of the registry: " + err.Error()
		}
		me.Last, me.Term = r.LastIndex(), r.CurrentTerm()
		for _, s := range r.GetConfiguration().Configuration().Servers {
			me.Members = append(me.Members, string(s.ID))
		}
		me.Fresh = n.fresh && len(me.Members) == 0
	}
	return me
}

// isMember reports whether this member has a Raft configuration.
func (n *Node) isMember() bool {
	return len(n.raft.Load().GetConfiguration().Configuration().Servers) > 0
}

// bootstrapWithPeers waits until the group exists, and bootstraps it if this member has the lowest ID of all peers.
func (n *Node) bootstrapWithPeers() {
	peers := slices.SortedFunc(slices.Values(n.cfg.Peers), func(a, b Peer) int { return strings.Compare(a.ID, b.ID) })
	founder := peers[0].ID == n.cfg.ID
	backoff := retry.NewBackoff(bootstrapPause, bootstrapMaxPause)
	for !n.isMember() {
		servers, problem := n.survey(peers)
		if problem == "" && founder && servers != nil {
			err := n.wait(n.ctx, func() raft.Future { return n.raft.Load().BootstrapCluster(raft.Configuration{Servers: servers}) })
			if err != nil {
				problem = err.Error()
			} else {
				n.cfg.Log.Info("the registry is founded", "members", len(servers))
				n.startElection() // all peers are up, and no other has the configuration yet
			}
		}
		n.setProblem(problem)
		if backoff.Wait(n.ctx) != nil {
			return
		}
	}
	n.setProblem("")
}

// survey queries all peers and returns the initial members, or the reason why the group cannot be bootstrapped; an
// existing group takes precedence over other reasons. It returns neither if an existing group already includes this
// member.
func (n *Node) survey(peers []Peer) (servers []raft.Server, problem string) {
	addProblem := func(format string, args ...any) {
		if problem == "" {
			problem = fmt.Sprintf(format, args...)
		}
	}
	problem = n.objection
	mine := n.identity().Peers
	slices.Sort(mine)
	for _, p := range peers {
		address, server := p.Address, string(n.server)
		if p.ID == n.cfg.ID {
			address = n.cfg.Address
		} else {
			other, err := n.streams.ask(n.ctx, p.ID, p.Address)
			slices.Sort(other.Peers)
			switch {
			case n.ctx.Err() != nil:
				return nil, "it is stopping"
			case core.KindOf(err) == core.Conflict:
				addProblem("%v", err)
			case err != nil:
				addProblem("JobManager %s is not reached, and a registry is founded when all its members are: %v", p, err)
			case slices.Contains(other.Members, string(n.server)):
				return nil, ""
			case !other.Fresh:
				return nil, fmt.Sprintf("JobManager %s is a member of a registry that this one (%s, with an empty "+
					"directory %s) is not: let it join by flink-go registry replace %[2]s, or, if it is new, by "+
					"flink-go registry add %[2]s@%[4]s; if most members have lost their disks, stop all and run "+
					"flink-go registry recover on %[1]s; after a restore or migration it joins by itself",
					p.ID, n.cfg.ID, n.cfg.Dir, n.cfg.Address)
			case other.Objection != "":
				addProblem("on the machine of JobManager %s: %s", p.ID, other.Objection)
			case !slices.Equal(other.Peers, mine):
				addProblem("JobManager %s has other peers (%s) than this one (%s)", p.ID, strings.Join(other.Peers, ", "), strings.Join(mine, ", "))
			}
			server = other.Server
		}
		servers = append(servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(server), Address: raft.ServerAddress(address)})
	}
	return servers, problem
}

// setProblem records why this member has no group or no leader, and logs the reason when it changes.
func (n *Node) setProblem(problem string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.problem == problem {
		return
	}
	n.problem = problem
	if problem != "" {
		n.cfg.Log.Warn("the registry waits", "reason", problem)
	}
	n.wake()
}

// askTimeout bounds a query to another member.
const askTimeout = time.Second

// askMember fetches a member's identity. It fails if the member is unreachable or has a new incarnation.
func (n *Node) askMember(ctx context.Context, s raft.Server) (identity, error) {
	if s.ID == n.server {
		return n.identity(), nil
	}
	if n.streams == nil {
		return identity{}, errors.New("this member has no port")
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	id, _ := memberOf(s.ID)
	other, err := n.streams.ask(ctx, id, string(s.Address))
	if slices.Contains(other.Replaced, string(s.ID)) || slices.Contains(other.Replaced, string(n.server)) {
		n.fail(n.errReplaced(id))
	}
	if err == nil && other.Server != string(s.ID) {
		err = fmt.Errorf("%s answers there, which is not the member %s any more: it lost its disk (flink-go registry replace %s)", other.Server, s.ID, id)
	}
	return other, err
}
