package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/web"
)

// leadership tracks the current leader, and holds this JobManager's leader session while it is the leader. The registry
// calls Lead and StepDown sequentially; the other methods may be called from any goroutine.
type leadership struct {
	self  string // id of this JobManager
	log   *slog.Logger
	begin func(context.Context, *pb.RegistryLeader) (*control, error)

	mu         sync.Mutex
	control    *control           // nil unless this JobManager is the leader
	since      time.Time          // when control was set
	leader     *pb.RegistryLeader // as reported by the registry; epoch 0 means no leader
	endWithJob bool
	failed     error         // why the last session failed to start
	changed    chan struct{} // closed when control or leader changes
}

func newLeadership(self string, log *slog.Logger, begin func(context.Context, *pb.RegistryLeader) (*control, error)) *leadership {
	return &leadership{self: self, log: log, begin: begin, leader: &pb.RegistryLeader{}, changed: make(chan struct{})}
}

// Lead implements registry.Contender. Each session creates new components and shares none with earlier sessions.
func (l *leadership) Lead(ctx context.Context, leader *pb.RegistryLeader) error {
	l.log.Info("this JobManager is the leader", "member", l.self, "epoch", leader.GetEpoch())
	ctl, err := l.begin(ctx, leader)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = err
	if err != nil {
		l.log.Error("this JobManager cannot act as leader", "epoch", leader.GetEpoch(), "error", err)
		l.signal()
		return err
	}
	l.control, l.since, l.leader = ctl, time.Now(), leader
	if l.endWithJob {
		ctl.dispatcher.EndWithJob()
	}
	l.signal()
	return nil
}

// StepDown implements registry.Contender. When it returns, all components of the session have stopped.
func (l *leadership) StepDown(cause error) {
	l.mu.Lock()
	ctl := l.control
	l.control = nil
	if l.leader.GetMember() == l.self { // otherwise the next leader is already known
		l.leader = &pb.RegistryLeader{}
	}
	l.signal()
	l.mu.Unlock()
	if ctl == nil {
		return
	}
	l.log.Info("this JobManager lost leadership", "member", l.self, "cause", cause)
	if err := ctl.close(); err != nil {
		l.log.Warn("the leader session did not end in good order", "error", err)
	}
}

// signal wakes all goroutines that wait for a change. The caller holds mu.
func (l *leadership) signal() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// follow keeps l.leader in sync with the registry until ctx ends.
func (l *leadership) follow(ctx context.Context, r registry.Registry) {
	known := int64(-1)
	for ctx.Err() == nil {
		leader, err := r.Leader(ctx, known)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			l.log.Warn("cannot read the leader from the registry", "error", err)
			select {
			case <-time.After(followPause):
			case <-ctx.Done():
			}
			continue
		}
		known = leader.GetEpoch()
		l.mu.Lock()
		if known != l.leader.GetEpoch() {
			l.leader = leader
			l.signal()
		}
		l.mu.Unlock()
	}
}

// followPause is the delay before a failed leader query is retried.
const followPause = time.Second

// endsWithJob makes the cluster shut down when its job ends.
func (l *leadership) endsWithJob() {
	l.mu.Lock()
	l.endWithJob = true
	ctl := l.control
	l.mu.Unlock()
	if ctl != nil {
		ctl.dispatcher.EndWithJob()
	}
}

// session returns the running leader session, nil if there is none.
func (l *leadership) session() *control {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.control
}

// awaitFirstSession waits until a JobManager without peers has started its leader session, or has failed to.
func (l *leadership) awaitFirstSession(ctx context.Context) error {
	for {
		l.mu.Lock()
		ctl, failed, changed := l.control, l.failed, l.changed
		l.mu.Unlock()
		if ctl != nil || failed != nil {
			return failed
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return core.E("lead", core.Unavailable, l.self, context.Cause(ctx))
		}
	}
}

// await implements web.Config.Leader. If no leader is elected before ctx ends, why supplies the error text.
func (l *leadership) await(ctx context.Context, why func() string) (web.Leader, error) {
	for {
		l.mu.Lock()
		ctl, since, leader, changed := l.control, l.since, l.leader, l.changed
		l.mu.Unlock()
		switch {
		case ctl != nil:
			return web.Leader{Member: l.self, Here: true, Since: since, Over: changed}, nil
		case leader.GetEpoch() != 0 && leader.GetMember() != l.self:
			return web.Leader{Member: leader.GetMember(), URL: leader.GetRestAddress(), Over: changed}, nil
		}
		select {
		case <-changed:
			continue
		case <-ctx.Done():
		}
		if leader.GetMember() == l.self && leader.GetEpoch() != 0 {
			return web.Leader{}, fmt.Errorf("%s was elected and is starting", l.self)
		}
		if text := why(); text != "" {
			return web.Leader{}, errors.New(text)
		}
		return web.Leader{}, errors.New("none has been elected yet")
	}
}

// leaderName returns the leader's ID for log messages.
func (l *leadership) leaderName() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leader.GetEpoch() == 0 {
		return "none yet"
	}
	return l.leader.GetMember()
}

// sessionTransport routes each call to the endpoints of the leader session that is current at that moment.
type sessionTransport struct {
	leadership *leadership
	to         rpc.Transport
	server     string
	member     Member
}

// Invoke implements rpc.Transport.
func (t sessionTransport) Invoke(ctx context.Context, to rpc.Address, call *rpc.Invocation) (any, error) {
	ctl := t.leadership.session()
	if ctl == nil {
		text := "this JobManager is not the leader"
		if problem := t.member.Problem(); problem != "" {
			text += ": " + problem
		}
		return nil, core.E(call.Op(), core.Unavailable, t.leadership.self, errors.New(text))
	}
	if err := t.member.Sure(ctx); err != nil {
		return nil, core.E(call.Op(), core.Unavailable, t.leadership.self, err)
	}
	to.Server, to.Token = t.server, ctl.token
	return t.to.Invoke(ctx, to, call)
}
