package node

import (
	"runtime"
	"time"

	"github.com/hashicorp/raft"

	"github.com/flink-go/flink-go/core"
)

// terms is where Raft keeps its variables. Raft panics when it cannot write its term, which is at every election; a disk that is
// full, or fails for a while, would end the process. Until the disk takes the term this member stands still instead: the others see
// it as dead, and it goes on by itself.
type terms struct {
	raft.StableStore
	node    *Node
	refused error // by the disk, while Raft was being made
}

// termPause is how long the disk is left alone before the term is written again.
const termPause = 500 * time.Millisecond

// SetUint64 implements raft.StableStore.
func (t *terms) SetUint64(key []byte, value uint64) error {
	err := t.StableStore.SetUint64(key, value)
	if err == nil || string(key) != termKey {
		return err
	}
	if t.node.raft.Load() == nil { // Open says it
		t.refused = err
		return err
	}
	t.node.cfg.Log.Error("the registry's disk does not take writes; this JobManager stalls until it does", "dir", t.node.cfg.Dir, "err", err)
	if over := t.node.over.Load(); over != nil { // Raft says that it leads no more only when the term is written
		(*over)(core.E("lead", core.Fenced, t.node.cfg.ID, errLost))
	}
	for err != nil {
		select {
		case <-time.After(termPause):
			err = t.StableStore.SetUint64(key, value)
		case <-t.node.ctx.Done():
			t.node.silence.Do(func() { close(t.node.silent) })
			runtime.Goexit() // which ends the goroutine of Raft: there is no way to go on without the term
		}
	}
	t.node.cfg.Log.Info("the registry's disk takes writes again", "dir", t.node.cfg.Dir)
	return nil
}
