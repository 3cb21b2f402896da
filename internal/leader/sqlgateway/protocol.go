package sqlgateway

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"

	"github.com/flink-go/flink-go/internal/client/tablereader"
	"github.com/flink-go/flink-go/internal/control/sqljob"
)

// Protocol serves sessions to the clients of a listener, which it closes. It returns when ctx and they have ended.
type Protocol func(ctx context.Context, l net.Listener, h Host)

// Host is what a JobManager offers to a Protocol.
type Host struct {
	Gateway        *Gateway
	Tables         *tablereader.Client
	Log            *slog.Logger
	TLS            *tls.Config // if not nil, clients must use it
	NeedsToken     bool
	MaxConnections int
	// Admit checks that a token may use SQL here and now.
	Admit func(ctx context.Context, token string) (Admission, error)
}

// Admission describes a client that may use SQL.
type Admission struct {
	Owner string
	Over  <-chan struct{} // closed when the leader changes
}

// Pin keeps a session open until Close, however long it is idle.
func (s *Session) Pin() {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	if s.expiry != nil {
		s.expiry.Stop()
		s.expiry = nil
	}
}

// UseCluster makes a new session begin in the cluster's catalog, where its tables and views outlast it.
func (s *Session) UseCluster() {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	s.script.Definitions = sqljob.UseCluster
}
