// Package pgwire serves the sessions of the SQL gateway in PostgreSQL's protocol. A connection is a session, and
// belongs to one goroutine. Of the SQL engine it links only the packages for values, not the planner.
package pgwire

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/leader/sqlgateway"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	maxMessage     = 512 << 10
	maxStarting    = 64 // connections beyond the limit, so that a full server still takes cancel requests
	startupTimeout = 10 * time.Second
	tokenRecheck   = time.Second
)

type server struct {
	sqlgateway.Host
	admitted chan struct{} // one token for each session
	byKey    sync.Map      // *conn by the key that cancels its statements
}

// Serve is a sqlgateway.Protocol.
func Serve(ctx context.Context, l net.Listener, h sqlgateway.Host) {
	s := &server{Host: h, admitted: make(chan struct{}, h.MaxConnections)}
	open := make(chan struct{}, h.MaxConnections+maxStarting)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		<-ctx.Done()
		_ = l.Close()
	})
	for ctx.Err() == nil {
		socket, err := l.Accept()
		if err != nil {
			_ = retry.Sleep(ctx, time.Second) // Files may become free.
			continue
		}
		select {
		case open <- struct{}{}:
			running.Go(func() {
				s.serve(ctx, socket)
				<-open
			})
		default:
			_ = socket.Close()
		}
	}
}

func (s *server) serve(ctx context.Context, socket net.Conn) {
	c := &conn{server: s, types: pgtype.NewMap(), from: socket.RemoteAddr().String()}
	defer c.watching.Wait()
	ctx, end := context.WithCancel(ctx)
	defer end()
	c.watching.Go(func() {
		<-ctx.Done()
		_ = socket.Close()
	})
	defer func() {
		if p := recover(); p != nil { // Rows come from workers, which run the code of users.
			s.Log.Error("a PostgreSQL connection has failed", "from", c.from, "panic", p)
		}
	}()
	if err := c.start(ctx, socket, end); err != nil && ctx.Err() == nil {
		c.report("FATAL", err)
		_ = c.wire.Flush() // The client may be gone.
	}
}

// greet returns the first message, or nil after a cancel request.
func (c *conn) greet(socket net.Conn) (*pgproto3.StartupMessage, error) {
	for secure := false; ; {
		// A new reader drops what a client has sent ahead of the TLS handshake.
		c.wire = newWire(socket)
		message, err := c.wire.ReceiveStartupMessage()
		if err != nil {
			return nil, err
		}
		answer := "N"
		switch m := message.(type) {
		case *pgproto3.CancelRequest:
			if other, ok := c.byKey.Load(cancelKey(m.ProcessID, m.SecretKey)); ok {
				other.(*conn).interrupt()
			}
			return nil, nil
		case *pgproto3.StartupMessage:
			if c.TLS != nil && !secure {
				return nil, refuse("28000", "this cluster needs TLS: connect with sslmode=verify-full")
			}
			return m, nil
		case *pgproto3.SSLRequest:
			if c.TLS != nil && !secure {
				answer = "S"
			}
		}
		if _, err := socket.Write([]byte(answer)); err != nil {
			return nil, err
		}
		if answer == "S" {
			socket, secure = tls.Server(socket, forPostgres(c.TLS)), true
		}
	}
}

// forPostgres replaces the protocols that REST offers, since libpq names its own.
func forPostgres(rest *tls.Config) *tls.Config {
	config := rest.Clone()
	config.NextProtos = []string{"postgresql"}
	if rest.GetConfigForClient != nil {
		config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			current, err := rest.GetConfigForClient(hello)
			if err != nil {
				return nil, err
			}
			return forPostgres(current), nil
		}
	}
	return config
}

func cancelKey(id uint32, secret []byte) string { return fmt.Sprintf("%d %x", id, secret) }

func (c *conn) password() (string, error) {
	if !c.NeedsToken {
		return "", nil
	}
	c.wire.Send(&pgproto3.AuthenticationCleartextPassword{})
	if err := c.wire.Flush(); err != nil {
		return "", err
	}
	message, err := c.wire.Receive()
	if m, ok := message.(*pgproto3.PasswordMessage); ok {
		return m.Password, nil
	}
	return "", errors.Join(err, refuse("08P01", "expected a token as the password"))
}

// start admits a client, and serves it until it leaves. end closes the connection.
func (c *conn) start(ctx context.Context, socket net.Conn, end func()) error {
	slow := time.AfterFunc(startupTimeout, end)
	defer slow.Stop()
	hello, err := c.greet(socket)
	if hello == nil {
		return err
	}
	if unknown := protocolOptions(hello); hello.ProtocolVersion != pgproto3.ProtocolVersion30 || unknown != nil {
		c.wire.Send(&pgproto3.NegotiateProtocolVersion{
			NewestMinorProtocol: pgproto3.ProtocolVersion30, UnrecognizedOptions: unknown,
		})
	}
	token, err := c.password()
	if err != nil {
		return err
	}
	c.Admission, err = c.Admit(ctx, token)
	c.Log.Info("PostgreSQL connection", "audit", true, "who", c.Owner, "from", c.from, "error", err)
	if err != nil && core.KindOf(err) == core.Unavailable {
		return refuse("57P03", "%v", err) // At this code, libpq tries the next host.
	} else if err != nil {
		return refuse("28P01", "%v", err)
	}
	select {
	case c.admitted <- struct{}{}:
		defer func() { <-c.admitted }()
	default:
		return refuse("53300", "%d clients are connected, which is sql-gateway.postgres.max-connections",
			c.MaxConnections)
	}
	if c.settings, err = startupSettings(hello, c.PostgresDialect); err != nil {
		return err
	}
	// A cluster is one database. Tools expect it to have the name that they have asked for.
	if c.user, c.database = hello.Parameters["user"], "cluster"; c.isPostgres() {
		c.database = cmp.Or(hello.Parameters["database"], c.user)
	}
	defer c.closeSession()
	if err := c.openSession(zoneProperty(c.settings)); err != nil {
		return err
	}
	slow.Stop()
	c.watching.Go(func() {
		c.awaitDismissal(ctx)
		end()
	})
	var random [8]byte
	_, _ = rand.Read(random[:]) // It never fails.
	key := pgproto3.BackendKeyData{
		ProcessID: uint32(random[4])<<16 | uint32(random[5])<<8 | uint32(random[6]), SecretKey: random[:4],
	}
	c.byKey.Store(cancelKey(key.ProcessID, key.SecretKey), c)
	defer c.byKey.Delete(cancelKey(key.ProcessID, key.SecretKey))
	c.prepared, c.portals = map[string]*statement{}, map[string]*portal{}
	c.status, c.reported = idle, map[string]string{}
	c.initial, c.process = maps.Clone(c.settings), key.ProcessID
	c.wire.Send(&pgproto3.AuthenticationOk{})
	c.wire.Send(&key)
	return c.run(ctx)
}

// awaitDismissal returns when the leader changes, the client's token is revoked, or ctx ends.
func (c *conn) awaitDismissal(ctx context.Context) {
	var recheck <-chan time.Time
	if c.Revoked != nil {
		recheck = time.Tick(tokenRecheck)
	}
	for {
		select {
		case <-recheck:
			if c.Revoked() {
				c.Log.Info("PostgreSQL connection ends: its token is revoked",
					"audit", true, "who", c.Owner, "from", c.from)
				return
			}
		case <-c.Over:
			return
		case <-ctx.Done():
			return
		}
	}
}
