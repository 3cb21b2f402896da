package mysql

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	mysqldriver "github.com/go-sql-driver/mysql"
)

// TLSMode says whether a session is encrypted and how the server is verified.
type TLSMode uint8

// The modes, as MySQL names them.
const (
	Preferred TLSMode = iota // encrypted if the server can, and not verified
	Disabled
	Required
	VerifyCA
	VerifyIdentity
)

// Settings say how to connect. Their functions are called for each session, where it runs, so that secrets and
// certificates can be renewed.
type Settings struct {
	Addresses   []string // as HOST:PORT, tried in their order
	Database    string
	Writes      bool // a server that is read-only is passed over, unless it is the last
	Credentials func() (user, password string, err error)
	TLSMode     TLSMode
	// TLS may be nil. It returns a new configuration with the trusted CAs and the client's certificate.
	TLS            func() (*tls.Config, error)
	ConnectTimeout time.Duration // 0: 30 seconds
	SocketTimeout  time.Duration // limits the wait for an answer, unless it is 0
	Variables      string        // assignments for SET, which those of the connector override
	// Admit may be nil. It gets each new session, and can refuse it.
	Admit func(context.Context, *Conn) error
}

// ParseDSN reads a data source name of Go's MySQL driver. Its errors never quote the name, which may have a password.
func ParseDSN(dsn string) (Settings, error) {
	c, err := mysqldriver.ParseDSN(dsn)
	if err != nil || c.Net != "tcp" || !strings.Contains(dsn, "tcp(") {
		return Settings{}, errors.New(`the MySQL data source name is invalid: write it as ` +
			`"USER:PASSWORD@tcp(HOST:3306)/DATABASE", with any parameters after a ?`)
	}
	s := Settings{
		Addresses: []string{c.Addr}, Database: c.DBName, ConnectTimeout: c.Timeout, SocketTimeout: c.ReadTimeout,
		Credentials: func() (string, string, error) { return c.User, c.Passwd, nil },
	}
	var assignments []string
	for _, name := range slices.Sorted(maps.Keys(c.Params)) {
		assignments = append(assignments, name+" = "+c.Params[name])
	}
	s.Variables = strings.Join(assignments, ", ")
	if c.TLS != nil {
		s.TLS = func() (*tls.Config, error) { return c.TLS.Clone(), nil }
	}
	switch {
	case c.TLSConfig == "false":
		s.TLSMode = Disabled
	case c.TLS == nil || c.AllowFallbackToPlaintext && c.TLS.InsecureSkipVerify:
	case c.TLS.InsecureSkipVerify:
		s.TLSMode = Required
	default:
		s.TLSMode = VerifyIdentity
	}
	return s, nil
}

// tlsConfig returns nil if TLS is disabled.
func (s Settings) tlsConfig(address string) (c *tls.Config, err error) {
	if s.TLSMode == Disabled {
		return nil, nil
	}
	c = &tls.Config{}
	if s.TLS != nil {
		if c, err = s.TLS(); err != nil {
			return nil, err
		}
	}
	if c.ServerName == "" {
		c.ServerName, _, _ = net.SplitHostPort(address)
	}
	c.InsecureSkipVerify = s.TLSMode != VerifyIdentity //nolint:gosec // The user has chosen that mode.
	if s.TLSMode == VerifyCA {
		c.VerifyConnection = func(state tls.ConnectionState) error {
			options := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
			for _, certificate := range state.PeerCertificates[1:] {
				options.Intermediates.AddCert(certificate)
			}
			_, err := state.PeerCertificates[0].Verify(options)
			return err
		}
	}
	return c, nil
}
