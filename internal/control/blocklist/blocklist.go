// Package blocklist decides which TaskManagers jobs avoid, from the failures that JobMasters report.
//
// A TaskManager is blocked for all jobs only on evidence that no job can cause: a fault that it has found on its own
// machine, or a link on which nothing arrives. Any other failure may be the job's own, so it can only make a
// TaskManager a suspect of that job, which then tries free slots elsewhere.
//
// A List is a pure state machine without a clock or lock. It belongs to the ResourceManager's main goroutine, and lasts
// for one leader session.
package blocklist

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	// So many failures block a TaskManager, or make it a suspect.
	strikesToBlock, strikesToSuspect = 2, 3
	// Each block of a TaskManager lasts twice as long as its previous one.
	firstBlock, longestBlock = time.Minute, 30 * time.Minute
	// memory is how long evidence counts. It outlasts a block, so one failure ends the next try of a TaskManager.
	memory = 2 * longestBlock
	// suspicion is how long a failure without evidence counts. It outlasts the default timeouts of connections.
	suspicion = 5 * time.Minute
)

// Failure is one failure of a job, however many of its tasks have noticed it.
type Failure struct {
	Job        core.JobID
	On         core.ResourceID
	HostFault  string          // what that TaskManager has found wrong with its machine, if anything
	Peer       core.ResourceID // the TaskManager that it could not reach, if any
	Checkpoint int64           // the job's latest
}

// Block says why a TaskManager is used only as a last resort, and when it is tried again.
type Block struct {
	Reason string
	Until  time.Time
}

// List holds the recent failures and the blocks.
type List struct {
	strikes map[subject]strikes
	hosts   map[core.ResourceID]*host
}

// subject is what failures are counted against: a machine, a job on a TaskManager, or a job's link between two. Links
// are counted by job, because one short outage breaks the connections of all jobs.
type subject struct {
	job      core.JobID
	on, peer core.ResourceID
	unproven bool
}

type strikes struct {
	count      int
	checkpoint int64 // of a suspicion, which a newer checkpoint refutes
	until      time.Time
}

// host is a TaskManager that is blocked, or was so recently.
type host struct {
	Block
	blocked bool
	times   int
}

// New returns an empty List.
func New() *List { return &List{strikes: map[subject]strikes{}, hosts: map[core.ResourceID]*host{}} }

// Failed counts a failure. shortfall returns how many slots the job would lack without a TaskManager.
func (l *List) Failed(now time.Time, f Failure, shortfall func(core.ResourceID) int) {
	l.Tick(now)
	switch {
	case f.HostFault != "":
		if l.strike(subject{on: f.On}, 0, now.Add(memory)) >= strikesToBlock {
			l.block(now, f.On, f.HostFault)
		}
	case f.Peer != "":
		link := subject{job: f.Job, on: min(f.On, f.Peer), peer: max(f.On, f.Peer)}
		if l.strike(link, 0, now.Add(memory)) >= strikesToBlock {
			l.blockLink(now, f.Peer, f.On, shortfall)
		}
	default:
		l.strike(subject{job: f.Job, on: f.On, unproven: true}, f.Checkpoint, now.Add(suspicion))
	}
}

func (l *List) strike(s subject, checkpoint int64, until time.Time) int {
	next := strikes{1, checkpoint, until}
	if l.strikes[s].checkpoint == checkpoint {
		next.count += l.strikes[s].count
	}
	l.strikes[s] = next
	return next.count
}

// block begins or prolongs a block.
func (l *List) block(now time.Time, id core.ResourceID, reason string) {
	h := cmp.Or(l.hosts[id], new(host))
	if !h.blocked {
		h.blocked, h.times = true, h.times+1
	}
	h.Block = Block{reason, now.Add(retry.Delay(firstBlock, longestBlock, h.times-1))}
	l.hosts[id] = h
}

// blockLink blocks one end of a link: that with more broken links, or else that which is blocked already, or else that
// which the job can spare more easily.
func (l *List) blockLink(now time.Time, end, other core.ResourceID, shortfall func(core.ResourceID) int) {
	weight := func(id core.ResourceID) int {
		if l.isUsable(id) {
			return 2 * len(l.peers(id))
		}
		return 2*len(l.peers(id)) + 1
	}
	if cmp.Or(weight(other)-weight(end), shortfall(end)-shortfall(other)) > 0 {
		end, other = other, end
	}
	l.block(now, end, "its data connections with TaskManager "+string(other)+" keep failing")
	// An earlier choice may have hit the healthy end of a link.
	for _, id := range l.peers(end) {
		isFaulty := l.strikes[subject{on: id}].count >= strikesToBlock
		if !isFaulty && !slices.ContainsFunc(l.peers(id), l.isUsable) {
			delete(l.hosts, id)
		}
	}
}

// peers returns the TaskManagers whose link to id has failed, in order.
func (l *List) peers(id core.ResourceID) (all []core.ResourceID) {
	for s := range l.strikes {
		if s.peer == id {
			all = append(all, s.on)
		} else if s.on == id && s.peer != "" {
			all = append(all, s.peer)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (l *List) isUsable(id core.ResourceID) bool { return l.hosts[id] == nil || !l.hosts[id].blocked }

// Forget drops the failures of a TaskManager that has left the cluster, and the blocks that rested only on those.
// The links of a blocked one stay, to show the sick end if they break with its replacement too.
func (l *List) Forget(id core.ResourceID) {
	peers := l.peers(id)
	maps.DeleteFunc(l.strikes, func(s subject, _ strikes) bool {
		return (s.on == id || s.peer == id) && (s.peer == "" || l.isUsable(id))
	})
	delete(l.hosts, id)
	for _, peer := range peers {
		if l.strikes[subject{on: peer}].count < strikesToBlock && len(l.peers(peer)) == 0 {
			delete(l.hosts, peer)
		}
	}
}

// Tick ends the blocks whose time is over, and forgets old failures.
func (l *List) Tick(now time.Time) {
	maps.DeleteFunc(l.strikes, func(_ subject, s strikes) bool { return !now.Before(s.until) })
	maps.DeleteFunc(l.hosts, func(_ core.ResourceID, h *host) bool { return now.Sub(h.Until) >= memory })
	for _, h := range l.hosts {
		h.blocked = h.blocked && now.Before(h.Until)
	}
}

// NextTick returns when the next block or suspicion ends. ok is false if there is none.
func (l *List) NextTick() (at time.Time, ok bool) {
	due := func(holds bool, until time.Time) {
		if holds && (!ok || until.Before(at)) {
			at, ok = until, true
		}
	}
	for _, h := range l.hosts {
		due(h.blocked, h.Until)
	}
	for s, n := range l.strikes {
		due(s.unproven && n.count >= strikesToSuspect, n.until)
	}
	return at, ok
}

// Blocked returns the blocked TaskManagers.
func (l *List) Blocked() map[core.ResourceID]Block {
	all := map[core.ResourceID]Block{}
	for id, h := range l.hosts {
		if h.blocked {
			all[id] = h.Block
		}
	}
	return all
}

// Suspects returns the TaskManagers that each job uses last, in no order.
func (l *List) Suspects() map[core.JobID][]core.ResourceID {
	all := map[core.JobID][]core.ResourceID{}
	for s, n := range l.strikes {
		if s.unproven && n.count >= strikesToSuspect {
			all[s.job] = append(all[s.job], s.on)
		}
	}
	return all
}
