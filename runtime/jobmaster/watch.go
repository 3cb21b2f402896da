package jobmaster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// The pauses between two looks at the job's folder.
const (
	watchPath   = 15 * time.Second
	watchRemote = time.Minute // requests cost money there
	watchAbsent = 2 * time.Second
)

// watch follows whether this JobManager still sees the job's folder and the latest checkpoint in it. An idle job would
// not notice otherwise. It belongs to the main goroutine, except for known.
type watch struct {
	known       atomic.Pointer[sighting] // nil until the folder is claimed
	stop        func()                   // ends the pause; nil unless the watch pauses
	absentSince time.Time                // zero while the mark is seen
	refusal     error                    // why no checkpoint may begin, or nil
	marking     bool                     // the mark is being written again
	validFrom   int64                    // earlier checkpoints began before the folder was claimed again
	latest      int64                    // the latest checkpoint at the previous look
}

// observation is the result of one look at the job's folder.
type observation struct {
	view
	now  *sighting
	lost error // why the latest checkpoint cannot be restored; nil if it can, or was not examined
}

// startWatch follows the claim of the folder.
func (c *checkpoints) startWatch() {
	known := c.watch.known.Load()
	if known == nil {
		return
	}
	if c.plan.HasRun && c.m.cfg.Journal != nil && c.settings.Interval > 0 && known.mark == c.self {
		c.demandProof() // The mark of the previous JobMaster was not there.
	}
	c.pauseWatch()
}

func (c *checkpoints) pauseWatch() {
	pause := watchRemote
	if !c.watch.absentSince.IsZero() {
		pause = watchAbsent
	} else if jobfolder.IsPath(c.folder) {
		pause = watchPath
	}
	c.watch.stop = c.m.ep.After(pause, func() { c.look(true) })
}

// look examines the mark, unless a look is under way. With audit it also examines the files of the latest checkpoint,
// if the job has kept that since the previous look.
func (c *checkpoints) look(audit bool) {
	w := &c.watch
	if w.stop == nil || c.jobEnded {
		return
	}
	w.stop()
	id, folder := c.latest(), ""
	l := c.core.Latest()
	if l != nil {
		folder, audit = l.Folder, audit && !l.Foreign && id == w.latest
	}
	w.stop, w.latest = nil, id
	rpc.Await(c.m.ep, func(ctx context.Context) (observation, error) {
		return c.observe(ctx, folder, audit)
	}, func(o observation, err error) {
		switch {
		case c.jobEnded:
		case err != nil || id != c.latest() && o.lost != nil: // Nothing is known, or the checkpoint was subsumed.
			c.pauseWatch()
		case o.marked:
			c.folderSeen(o)
		default:
			c.folderAbsent(o)
		}
	})
}

// observe does the storage operations of look. latest is the URL of the latest checkpoint, or "".
func (c *checkpoints) observe(ctx context.Context, latest string, audit bool) (o observation, err error) {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	o.now = c.sight(c.watch.known.Load().mark)
	if o.view, err = c.view(ctx); err != nil || latest == "" || o.marked && !audit {
		return o, err
	}
	meta, err := checkpoint.Read(ctx, c.storage, latest, c.roots()...)
	if err == nil {
		err = meta.CheckFiles(ctx)
	}
	if err != nil && isPermanent(err) {
		o.lost, err = err, nil
	}
	return o, err
}

func (c *checkpoints) folderSeen(o observation) {
	w := &c.watch
	back := !w.absentSince.IsZero()
	if !back { // Otherwise the place may have been recorded just before the folder returned.
		w.known.Store(o.now) // A mount that was renewed has another device.
	}
	w.absentSince, w.refusal = time.Time{}, nil
	c.pauseWatch()
	if back {
		c.m.log.Info("the folder of checkpoints is back", "folder", c.folder)
	}
	if o.lost != nil {
		c.m.log.Warn("the latest checkpoint cannot be restored, so the state is written again", keyCause, o.lost)
		c.core.ShareNothing()
	}
	if back || o.lost != nil {
		c.run(c.core.Renew(time.Now()))
	}
}

func (c *checkpoints) folderAbsent(o observation) {
	w, now := &c.watch, time.Now()
	if w.absentSince.IsZero() {
		w.absentSince = now
		drops.Waiting(c.m.log, "the folder of checkpoints is gone", keyCause, c.notSeen(o.change))
		if jobfolder.IsPath(c.folder) {
			w.refusal = c.notSeen(o.change)
			c.run(c.core.Renew(now)) // It fails, so that an idle job shows the cause too.
		}
	}
	latest := c.core.Latest()
	absence := jobfolder.Absence{
		For: now.Sub(w.absentSince), Directory: o.change.Fate, OtherMark: o.otherMark,
		NoCheckpoint: latest == nil, NothingHidden: latest != nil && !latest.Foreign && o.lost == nil,
	}
	if absence.MayClaim() {
		c.claimAgain()
	} else {
		c.pauseWatch()
	}
}

// claimAgain marks the folder as it is now, and has the whole state written there.
func (c *checkpoints) claimAgain() {
	w, me := &c.watch, c.self
	w.marking, me.Since = true, time.Now().UTC().Format(time.RFC3339) // The time tells this mark from the lost one.
	rpc.Await(c.m.ep, func(ctx context.Context) (*sighting, error) {
		ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
		defer cancel()
		return c.markFolder(ctx, me)
	}, func(known *sighting, err error) {
		w.marking = false
		if err == nil {
			drops.Waiting(c.m.log, "the folder of checkpoints is claimed again, and gets the whole state",
				"folder", c.folder)
			w.known.Store(known)
			w.absentSince, w.refusal = time.Time{}, nil
			c.demandProof()
			c.run(c.core.Renew(time.Now()))
		} else if core.KindOf(err) == core.Conflict {
			w.refusal = err
		}
		c.pauseWatch()
		c.nextDelete()
	})
}

// demandProof follows a new mark, which may be on this machine alone while the workers still see the old one. For a
// full checkpoint that does not directly follow a complete one, workers write even small state to files. So none
// completes unless this JobManager sees what they write.
func (c *checkpoints) demandProof() {
	c.core.ShareNothing()
	c.core.StartAt(c.core.NextID() + 1)
	c.watch.validFrom = c.core.NextID()
}
