package sources

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	// followInterval is the time between two looks at the checkpoints of the refilled job.
	followInterval = 250 * time.Millisecond
	// followPause is how long a barrier waits before it polls readers again that had nothing.
	followPause = time.Millisecond
	followBatch = 64
)

// Positions returns the positions in the state of a source, by split. Those of a source without splits are under "".
// A split that was not begun has an entry without any.
func Positions(r *snapshot.Restored) (map[string][][]byte, error) {
	all := map[string][][]byte{}
	add := func(s *readerState) {
		all[s.ID] = slices.Clip(all[s.ID])
		if s.Position != nil {
			all[s.ID] = append(all[s.ID], s.Position)
		}
	}
	err := r.Find(snapshot.Split, splitsSection, func(p *snapshot.Part, section int) error {
		return p.Read(section, core.KeyGroupRange{}, func(_ int, payload []byte) error {
			var s readerState
			err := json.Unmarshal(payload, &s)
			add(&s)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	states, err := statesOf(r, nil, readerSection)
	for _, s := range states.all {
		if s.Reader != nil {
			add(s.Reader)
		}
	}
	return all, err
}

// DiscoveryState returns what Enumerate has stored in the state of a source.
func DiscoveryState(r *snapshot.Restored) ([]byte, error) {
	states, err := statesOf(r, nil, readerSection)
	if err != nil || states.first == nil {
		return nil, err
	}
	return states.first.Enumerator, nil
}

// filling is what a source subtask of a filling job does besides reading.
type filling struct {
	*refill.Filling
	exact     bool                // the readers must not pass the refilled job
	kept      bool                // the source reads nothing, because its statements keep their state
	target    bool                // it reads a target, which it checks until the switch if its readers can follow
	positions map[string][][]byte // of the refilled job; nil if the source is not followed
	quiet     map[*split]bool     // open splits that had nothing more at some time
	dryAt     time.Time           // when all of them first had
	waits     bool                // a timer will look at the idle splits again
	caughtUp  bool
}

// beginFilling is called before any reader is opened.
func (n *Source) beginFilling() error {
	f := n.cfg.Op.Filling
	if f == nil {
		return nil
	}
	if f.Plan == nil {
		return errors.New("the job's script has no plan for a refill")
	}
	uid := n.cfg.Op.UID
	n.filling = &filling{
		Filling: f, quiet: map[*split]bool{}, exact: f.Exact() && slices.Contains(f.Followed, uid),
		kept: slices.Contains(f.KeptSources, uid), target: refill.KindOf(uid) == refill.Present,
	}
	if err := n.lookAtJob(); err != nil {
		return err
	}
	var again func()
	again = func() {
		n.cfg.Op.Task.At(n.cfg.Op.Task.Now().Add(followInterval), func() {
			n.check(n.lookAtJob())
			again()
		})
	}
	if n.filling.exact { // otherwise nothing holds the readers back
		again()
	}
	return nil
}

// lookAtJob tells the readers where the refilled job is.
func (n *Source) lookAtJob() (err error) {
	if f := n.filling; f.target {
		f.positions = map[string][][]byte{}
	} else if slices.Contains(f.Followed, n.cfg.Op.UID) {
		err = f.Read(n.cfg.Op.Task.Context(), n.cfg.Op.UID, func(state *snapshot.Restored) (err error) {
			f.positions, err = Positions(state)
			return err
		})
	}
	if err != nil {
		return n.cfg.Failed("read the position of the refilled job", err)
	}
	for _, s := range n.open {
		err = cmp.Or(err, n.follow(s))
	}
	return err
}

// followerOf returns nil unless a split is read in step with the refilled job.
func (n *Source) followerOf(s *split) refill.Follower {
	if f, ok := s.reader.(refill.Follower); ok && n.filling != nil && n.filling.positions != nil {
		return f
	}
	return nil
}

func (n *Source) follow(s *split) error {
	if f := n.followerOf(s); f != nil {
		if err := f.Follow(n.filling.positions[s.ID]); err != nil {
			return fmt.Errorf("position of the refilled job in %s: %w", s.name(), err)
		}
	}
	return nil
}

// noteCatchUp tells the Dispatcher once that the subtask has read all that was there.
func (n *Source) noteCatchUp(ended bool) {
	f := n.filling
	if f == nil || f.caughtUp {
		return
	}
	ends := n.cfg.Bounded && (!f.target || len(n.open) == 0 || n.followerOf(n.open[0]) == nil)
	f.caughtUp = !ends && !n.gate.closed && len(n.pending) == 0 && !n.expectsSplits()
	for _, s := range n.open {
		f.quiet[s] = f.quiet[s] || s.status == Idle || s.status > 0
		if d, ok := s.reader.(refill.Drainer); ok && !f.quiet[s] && s.status == Waiting {
			f.quiet[s] = d.Drained()
		}
		switch follower := n.followerOf(s); {
		case follower != nil && f.exact: // it may be held back, and so never run dry
			f.quiet[s] = f.quiet[s] || follower.HasFollowed()
		case follower != nil && !follower.HasFollowed():
			f.quiet[s] = false
		}
		f.caughtUp = f.caughtUp && f.quiet[s]
	}
	if f.caughtUp = ended || f.caughtUp && !n.awaitsIdleness(); f.caughtUp {
		f.quiet = nil
		n.cfg.ctx.LongCounter(refill.CaughtUp).Add(1)
	}
}

// awaitsIdleness reports whether a silent split holds back a watermark that the refilled job may have passed. A switch
// would then delete the results of the windows in between.
func (n *Source) awaitsIdleness() (awaits bool) {
	f, task := n.filling, n.cfg.Op.Task
	now := task.Now()
	if f.dryAt.IsZero() {
		f.dryAt = now
	}
	silent := func(c *SplitClock) bool { return !c.idle && !c.silent.After(f.dryAt) }
	for _, e := range n.clocks {
		if e.strategy.Idle > 0 && now.Sub(f.dryAt) < e.strategy.Idle+followInterval {
			awaits = awaits || slices.ContainsFunc(e.splits, silent) || e.empty() && !e.none.idle
		}
	}
	if awaits && !f.waits {
		f.waits = true
		task.At(now.Add(followInterval), func() {
			f.waits = false
			n.noteCatchUp(false)
		})
	}
	return awaits
}

// reachJob reads as far as the refilled job has, so that the new version neither goes back nor asks for input that the
// job has acknowledged. The checkpoints before the subtask has caught up only store its start.
func (n *Source) reachJob() {
	if n.filling == nil || !n.filling.caughtUp {
		return
	}
	n.check(n.lookAtJob())
	behind := func(s *split) bool {
		f := n.followerOf(s)
		return f != nil && !f.HasFollowed()
	}
	for slices.ContainsFunc(n.open, behind) {
		busy := false
		for _, s := range n.open { // all of them, because they may share a buffer
			status := n.read(s, followBatch)
			busy = busy || status == Record
			if status == End {
				return
			}
		}
		if !busy {
			n.check(retry.Sleep(n.cfg.Op.Task.Context(), followPause))
		}
	}
}

// readsTarget reports whether the source reads the target of a refill after the switch. A failed job may have left
// transactions, which the sinks commit when they open. Only a checkpoint shows that all have done so.
func (n *Source) readsTarget() bool {
	op := n.cfg.Op
	return n.filling == nil && refill.KindOf(op.UID) == refill.Present && op.Checkpointing &&
		op.Services.Flow != nil
}
