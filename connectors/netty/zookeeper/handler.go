package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
)

// Configuration keys and their defaults.
const (
	keyNamespace = "nettyconnector.registerserver.topic.storage"
	keyQuorum    = "nettyconnector.registerserver.zookeeper.quorum"
	keyTimeout   = "nettyconnector.registerserver.zookeeper.session-timeout"
	keyAuth      = "nettyconnector.registerserver.zookeeper.auth"
	keyUser      = "nettyconnector.registerserver.zookeeper.user"
	keyPassword  = "nettyconnector.registerserver.zookeeper.password" //nolint:gosec // the name of a key

	defaultNamespace = "/flink/nettyconnector"
	defaultTimeout   = time.Minute
	warnAfter        = 3 * time.Second // Start logs a warning if no server has answered by then
)

// ZookeeperRegisterServerHandler creates a subtask's handler. Pass it to netty.Register.
func ZookeeperRegisterServerHandler(ctx *stream.RuntimeContext) netty.RegisterServerHandler {
	return &handler{log: ctx.Log()}
}

// handler applies netty.HandlerOf to a ZooKeeper store.
type handler struct {
	netty.RegisterServerHandler // set by Start
	log                         *slog.Logger
	store                       *store
	quorum                      string
}

// Start implements netty.RegisterServerHandler. It blocks until a server has answered.
func (h *handler) Start(ctx context.Context, c netty.Configuration) error {
	const op = "connect to ZooKeeper"
	quorum := c[keyQuorum]
	if quorum == "" {
		return core.E(op, core.Invalid, "", fmt.Errorf("%s is not set: expected host:port of its servers, with commas between", keyQuorum))
	}
	timeout := defaultTimeout
	if text := c[keyTimeout]; text != "" {
		var err error
		if timeout, err = time.ParseDuration(text); err != nil {
			return core.E(op, core.Invalid, "", fmt.Errorf("%s: %w", keyTimeout, err))
		}
	}
	servers, chroot, err := parseQuorum(quorum)
	if err != nil {
		return core.E(op, core.Invalid, "", err)
	}
	s := &store{
		root: path.Join(chroot, path.Clean("/"+cmp.Or(c[keyNamespace], defaultNamespace))),
		acl:  zk.WorldACL(zk.PermAll), dialer: &dialer{servers: servers, timeout: timeout},
		watches: map[*watch]struct{}{},
	}
	user, password, sasl := c[keyUser], c[keyPassword], strings.EqualFold(c[keyAuth], "sasl")
	switch {
	case sasl && (user == "" || password == ""):
		return core.E(op, core.Invalid, "", fmt.Errorf("%s is sasl: set %s and %s", keyAuth, keyUser, keyPassword))
	case sasl:
		s.dialer.user, s.dialer.password = user, password
		s.acl = zk.AuthACL(zk.PermAll)
	case user != "":
		s.acl = zk.DigestACL(zk.PermAll, user, password)
	}
	s.conn, _, err = zk.Connect(servers, timeout, zk.WithHostProvider(&serverList{}), zk.WithDialer(s.dialer.dial),
		zk.WithEventCallback(s.event), zk.WithLogInfo(false), zk.WithLogger(logger{h.log}))
	if err != nil {
		return core.E(op, core.Invalid, quorum, err)
	}
	h.store, h.quorum, h.RegisterServerHandler = s, quorum, netty.HandlerOf(s)
	slow := time.AfterFunc(warnAfter, func() {
		h.log.Warn("waiting for ZooKeeper", "quorum", quorum, "cause", s.dialer.lastFailure())
	})
	defer slow.Stop()
	if user != "" && !sasl {
		login := func() (struct{}, error) { return struct{}{}, s.conn.AddAuth("digest", []byte(user+":"+password)) }
		if _, err = do(ctx, s, login); err != nil {
			return errors.Join(core.E(op, core.KindOf(err), quorum, err), h.Shutdown())
		}
	}
	if err := s.makeRoot(ctx); err != nil {
		return errors.Join(core.E(op, core.KindOf(err), quorum, err), h.Shutdown())
	}
	return nil
}

// Renew implements netty.LeaseRenewer. Ephemeral nodes cannot replace leases, because a topic outlives its tasks.
func (h *handler) Renew(ctx context.Context, topic string, job core.JobID) error {
	return h.RegisterServerHandler.(netty.LeaseRenewer).Renew(ctx, topic, job)
}

// Store lets sinks keep the contracts of their topics in ZooKeeper.
func (h *handler) Store() operator.Registry { return h.store }

func (h *handler) String() string { return "ZooKeeper at " + h.quorum }

// Shutdown implements netty.RegisterServerHandler.
func (h *handler) Shutdown() error {
	if h.store != nil {
		h.store.close()
	}
	return nil
}

// logger is a zk.Logger that logs at debug level, because the library reports every connection attempt.
type logger struct{ log *slog.Logger }

func (l logger) Printf(format string, args ...any) {
	l.log.Debug("ZooKeeper: " + fmt.Sprintf(format, args...))
}
