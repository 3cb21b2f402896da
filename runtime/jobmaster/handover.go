package jobmaster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/slots"
)

// handOver passes the slots of a job from one JobMaster to its successor. The slots stay allocated to the job, so the
// ResourceManager cannot give them to another job.
type handOver struct {
	holders      map[core.ResourceID]rpc.Address // TaskManagers that keep slots of a JobMaster that has ended
	predecessors [][]byte                        // tokens of those JobMasters
	// left holds the TaskManagers that the job moves off and, once they have made an offer, the job's old slots there.
	left map[core.ResourceID][]slots.PoolSlot
	// surplus are the slots that this graph does without. They might fill the requests for those that are offered later.
	surplus []slots.PoolSlot
}

const (
	// maxPredecessors is 2 because a JobMaster may fail its trial before it has received its predecessor's slots.
	maxPredecessors = 2
	handOverTries   = 3
	preparePause    = 100 * time.Millisecond
)

// keep records the TaskManagers that hold the slots of a suspended job.
func (h *handOver) keep(tms []*taskManager) {
	if h.holders == nil {
		h.holders = map[core.ResourceID]rpc.Address{}
	}
	for _, tm := range tms {
		h.holders[tm.id], tm.gone = tm.address, true
	}
}

// passOn returns the handOver of the successor of the JobMaster with this token.
func (h *handOver) passOn(token core.Token, leaves []core.ResourceID) handOver {
	next := handOver{holders: maps.Clone(h.holders), left: map[core.ResourceID][]slots.PoolSlot{}}
	next.predecessors = append([][]byte{token.Bytes()}, h.predecessors...)
	next.predecessors = next.predecessors[:min(len(next.predecessors), maxPredecessors)]
	for tm := range h.holders {
		if slices.Contains(leaves, tm) {
			next.left[tm] = nil
		}
	}
	return next
}

// wanted filters out the surplus slots and the old ones on TaskManagers that the job moves off, so that they are freed.
// A slot that the ResourceManager allocates there later is accepted, because it means that no other was available.
func (h *handOver) wanted(tm core.ResourceID, offers []slots.PoolSlot) []slots.PoolSlot {
	had, left := h.left[tm]
	if left && had == nil {
		h.left[tm] = offers
		return nil
	}
	return slices.DeleteFunc(offers, func(offer slots.PoolSlot) bool {
		same := func(s slots.PoolSlot) bool { return s.Alloc == offer.Alloc }
		return slices.ContainsFunc(had, same) || slices.ContainsFunc(h.surplus, same)
	})
}

// takeSlots asks the TaskManagers to hand over the predecessor's slots. An unreachable TaskManager frees them when it
// notices that their JobMaster is gone, and the ResourceManager replaces them.
func (m *JobMaster) takeSlots() {
	h, own := &m.handOver, m.Address()
	in := &pb.HandOverSlotsRequest{
		JobId: m.cfg.Job.ID.Bytes(), Predecessors: h.predecessors, Prepared: m.seat.Terms.ID,
		JobMasterAddress: own.Server, JobMasterEndpoint: own.Endpoint, JobMasterToken: own.Token.Bytes(),
	}
	for _, id := range slices.Sorted(maps.Keys(h.holders)) {
		tm := m.cfg.Service.TaskExecutor(h.holders[id])
		rpc.Await(m.ep, func(ctx context.Context) (_ *pb.HandOverSlotsResponse, err error) {
			for range handOverTries {
				once, cancel := context.WithTimeout(ctx, m.cfg.RPCTimeout)
				_, err = tm.HandOverSlots(once, in)
				cancel()
				if core.KindOf(err) != core.Unavailable || ctx.Err() != nil {
					break
				}
			}
			return nil, err
		}, func(_ *pb.HandOverSlotsResponse, err error) {
			if err != nil {
				m.log.Warn("slots were not handed over", keyTM, id, keyCause, err)
				delete(h.holders, id)
			}
		})
	}
}

// awaitRequests delays a slot offer until a successor has requested its slots. An earlier offer would be rejected.
func (m *JobMaster) awaitRequests(ctx context.Context) error {
	if m.seat.Origin != move.HandedOver {
		return nil
	}
	select {
	case <-m.begun:
	case <-m.closed:
	case <-ctx.Done():
		return rpc.ContextError(ctx, "offer slots", m.cfg.Job.ID.String())
	}
	return nil
}

// Prepare implements jobmasterapi.Movable. A TaskManager that is lost meanwhile is left out.
func (m *JobMaster) Prepare(ctx context.Context, next jobmasterapi.Switch) error {
	if err := m.canResume(next.Job); err != nil {
		return err
	}
	graphJSON, err := json.Marshal(next.Job)
	if err != nil {
		return core.E("write job graph", core.Invalid, next.Job.ID.String(), err)
	}
	in := &pb.PrepareWorkerRequest{
		JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(), Id: next.ID, JobGraph: graphJSON,
		BlobAddress: m.cfg.BlobAddress,
	}
	tms, err := rpc.Call(ctx, m.ep, func() (tms []*taskManager, _ error) {
		m.seat.Prepare(move.Terms{
			ID: next.ID, Upgrade: next.Upgrade, Recovers: next.Recovers, Leaves: next.Leaves,
			Joined: next.Joined, Provisional: next.Provisional,
		})
		in.DataSecret = m.secret
		m.place(&next)
		for _, id := range slices.Sorted(maps.Keys(m.tms)) {
			if !slices.Contains(next.Leaves, id) {
				tms = append(tms, m.tms[id])
			}
		}
		return tms, nil
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.RescaleTimeout)
	defer cancel()
	errs := make([]error, len(tms))
	var wg sync.WaitGroup
	for i, tm := range tms {
		wg.Go(func() { _, errs[i] = m.prepareOn(ctx, tm, in) })
	}
	wg.Wait()
	for i, err := range errs {
		// A rescale ignores the error: its program is known to work, but may be unable to run twice on one machine.
		if err != nil && next.Upgrade {
			return core.E("start the new worker on TaskManager", core.Conflict, string(tms[i].id), err)
		}
	}
	return nil
}

// prepareOn asks tm to start a worker, and waits until that is ready. The answer is nil if tm has left the job.
func (m *JobMaster) prepareOn(
	ctx context.Context, tm *taskManager, in *pb.PrepareWorkerRequest,
) (*pb.PrepareWorkerResponse, error) {
	for {
		once, cancel := context.WithTimeout(ctx, m.cfg.RPCTimeout)
		out, err := tm.gateway.PrepareWorker(once, in)
		cancel()
		switch {
		case err == nil && out.GetFailure() != nil:
			return nil, errors.New(out.GetFailure().GetMessage())
		case err == nil:
			return out, nil
		case isJobUnknown(err):
			return nil, nil
		case ctx.Err() != nil:
			return nil, fmt.Errorf("it was not ready within %s (execution.rescale.timeout): %w", m.cfg.RescaleTimeout, err)
		case core.KindOf(err) != core.Unavailable && core.KindOf(err) != core.Canceled:
			return nil, err
		}
		if gone, err := rpc.Call(ctx, m.ep, func() (bool, error) { return tm.gone, nil }); gone || err != nil {
			return nil, err
		}
		_ = retry.Sleep(ctx, preparePause) // the next call reports the end of the context
	}
}

// Abandon implements jobmasterapi.Movable. If a call is lost, that worker idles until the next switch or the job's end.
func (m *JobMaster) Abandon(id string) {
	m.ep.Run(func() {
		if r := m.reservation; r != nil && r.move == id {
			defer m.cancelReservation() // last, as it may disconnect the job from a TaskManager
		}
		m.applySeat(m.seat.Abandon(id))
	})
}

func (m *JobMaster) stopPrepared(id string) {
	m.checkpoints.core.Preloading(false)
	in := &pb.PrepareWorkerRequest{JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(), Id: id}
	for _, on := range slices.Sorted(maps.Keys(m.tms)) {
		tm := m.tms[on]
		m.post(tm, func(ctx context.Context) error {
			_, err := tm.gateway.PrepareWorker(ctx, in)
			return err
		}, nil)
	}
}
