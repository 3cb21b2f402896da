package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/transport/certs"
	"github.com/flink-go/flink-go/internal/transport/certs/certstest"
)

// The Raft port accepts only JobManagers, and only under the ID in their certificate.
func TestMembersNeedCertificates(t *testing.T) {
	mutual := func(a certstest.Authority, who certs.Identity) *tls.Config {
		return a.Store(t, who).Mutual(certs.Is(certs.JobManager))
	}
	ours, foreign := certstest.New(t), certstest.New(t)
	jobManager := func(id string) certs.Identity { return certs.Identity{Role: certs.JobManager, ID: id} }
	g := newGroup(t, 3, func(c *Config) { c.TLS = mutual(ours, jobManager(c.ID)) })
	leader := g.leader()
	mustCommit(t, leader, put("a", "1"))
	address := string(leader.transport.LocalAddr())
	for name, c := range map[string]struct {
		tls  *tls.Config
		want string
	}{
		"one that is good":     {mutual(ours, jobManager("jm-9")), ""},
		"no TLS":               {nil, "EOF"},
		"no certificate":       {&tls.Config{InsecureSkipVerify: true}, "presented none"},
		"of another authority": {mutual(foreign, jobManager("jm-9")), "authority"},
		"a TaskManager":        {mutual(ours, certs.Identity{Role: certs.TaskManager, ID: "jm-9"}), "another role"},
		"another JobManager":   {mutual(ours, jobManager("jm-8")), "JobManager jm-9 shows the certificate of jobmanager jm-8"},
	} {
		stranger := newStreams(&streams{cluster: "test", server: "jm-9#0001", dial: leader.streams.dial, tls: c.tls})
		succeeds(t, name, func() error { // a connection may break before the reason is read
			who, err := stranger.ask(t.Context(), leader.cfg.ID, address)
			if c.want == "" != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) {
				return fmt.Errorf("%+v, %w, want %q", who, err, c.want)
			}
			return nil
		})
	}
}

// A peer that stays silent or never completes the handshake only occupies a handshake slot for a few seconds.
func TestStalledHandshakesTimeOut(t *testing.T) {
	t.Parallel()
	ours := certstest.New(t)
	g := newGroup(t, 3, func(c *Config) {
		c.TLS = ours.Store(t, certs.Identity{Role: certs.JobManager, ID: c.ID}).Mutual(certs.Is(certs.JobManager))
	})
	leader := g.leader()
	mustCommit(t, leader, put("a", "1"))
	began := time.Now()
	var strangers []net.Conn
	for i := range maxHandshakes + 50 {
		c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", string(leader.transport.LocalAddr()))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		if i%2 == 0 {
			_, _ = c.Write([]byte("\x16\x03\x01\x02\x00")) // the first bytes of a TLS handshake; it may have been closed already
		}
		strangers = append(strangers, c)
	}
	mustCommit(t, leader, put("a", "2"))
	for _, c := range strangers {
		_ = c.SetReadDeadline(began.Add(patience))
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("a silent stranger is still connected")
		}
	}
	mustCommit(t, leader, put("a", "3"))
	eventually(t, "their places are free", func() bool { return len(leader.streams.slots) == 0 })
}
