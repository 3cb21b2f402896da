package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
)

// Cluster says how to reach the brokers.
type Cluster struct {
	Brokers       []string // bootstrap servers, each as host:port
	TLS           *TLS     // nil: plain text
	SASL          *SASL    // nil: no authentication
	TLSFunc       func() (*tls.Config, error)
	ClientOptions []kgo.Opt
	Wording       *strings.Replacer
}

// TLS encrypts connections.
type TLS struct {
	CAFile            string
	CertFile, KeyFile string // the client's certificate, for mutual TLS
	ServerName        string // expected in certificates in place of the broker's host name
}

// Mechanism is a SASL mechanism.
type Mechanism string

// The supported mechanisms.
const (
	Plain       Mechanism = "PLAIN"
	ScramSHA256 Mechanism = "SCRAM-SHA-256"
	ScramSHA512 Mechanism = "SCRAM-SHA-512"
	OAuthBearer Mechanism = "OAUTHBEARER"
)

// SASL authenticates connections.
type SASL struct {
	Mechanism  Mechanism
	User       string // not for OAuthBearer
	SecretFile string
	SecretEnv  string // the name of an environment variable
	SecretFunc func(context.Context) (string, error)

	login *Login // replaces the secret
}

// Login is a way to authenticate whose code only the jobs that use it link.
type Login struct {
	Faults []string // of its settings
	// Open is called for each client, where the subtasks run.
	Open func(ctx context.Context, brokers []string) (sasl.Mechanism, error)
}

// SASL returns the login as a Cluster takes it. The mechanism and the user appear in errors.
func (l Login) SASL(mechanism Mechanism, user string) *SASL {
	return &SASL{Mechanism: mechanism, User: user, login: &l}
}

// LoginFailure returns the error for a service that has not given credentials, which does not look like a broker's
// failure. Unless it is final, the client tries again.
func LoginFailure(final bool, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if final {
		return stream.Refused(loginError(err.Error()))
	}
	return loginError(err.Error())
}

type loginError string

func (e loginError) Error() string { return string(e) }

func (c *Cluster) faults() (faults []string) {
	if len(c.Brokers) == 0 {
		faults = append(faults, "Cluster.Brokers is empty: list at least one broker as host:port")
	}
	for i, b := range c.Brokers {
		host, port, _ := net.SplitHostPort(b)
		if _, err := strconv.ParseUint(port, 10, 16); err != nil || host == "" || strings.ContainsAny(host, "@/, ") {
			// Not quoted: it may be a URL with a password.
			faults = append(faults, fmt.Sprintf("Cluster.Brokers[%d] is not one host:port, without a scheme", i))
		}
	}
	if c.TLS != nil && (c.TLS.CertFile == "") != (c.TLS.KeyFile == "") {
		faults = append(faults, "TLS needs both CertFile and KeyFile, or neither")
	}
	if c.SASL != nil {
		faults = append(faults, c.SASL.faults()...)
	}
	return faults
}

func (s *SASL) faults() (faults []string) {
	switch {
	case s.login != nil:
		return s.login.Faults
	case s.mechanism() == nil:
		faults = append(faults, fmt.Sprintf("SASL.Mechanism %q: want %s, %s, %s or %s",
			s.Mechanism, Plain, ScramSHA256, ScramSHA512, OAuthBearer))
	case s.User == "" && s.Mechanism != OAuthBearer:
		faults = append(faults, "SASL.User is empty")
	}
	if !s.hasOneSecret() {
		faults = append(faults, "SASL needs exactly one of SecretFile, SecretEnv and SecretFunc")
	}
	return faults
}

func (s *SASL) hasOneSecret() bool {
	origins := []bool{s.SecretFile != "", s.SecretEnv != "", s.SecretFunc != nil}
	return len(slices.DeleteFunc(origins, func(set bool) bool { return !set })) == 1
}

// open returns the mechanism for a new client.
func (s *SASL) open(ctx context.Context, brokers []string) (sasl.Mechanism, error) {
	if s.login != nil {
		return s.login.Open(ctx, brokers)
	}
	if s.SecretFunc == nil { // a function may be expensive
		if _, err := s.secret(ctx); err != nil {
			return nil, fmt.Errorf("read the SASL secret: %w", err)
		}
	}
	return s.mechanism(), nil
}

func (s *SASL) secret(ctx context.Context) (string, error) {
	switch {
	case s.SecretFunc != nil:
		return s.SecretFunc(ctx)
	case s.SecretFile != "":
		b, err := os.ReadFile(s.SecretFile)
		return strings.TrimRight(string(b), "\r\n"), err
	case os.Getenv(s.SecretEnv) == "":
		// Not quoted: a common mistake is to give the secret in place of the variable's name.
		return "", errors.New("the variable that SASL.SecretEnv names is not set; on a cluster, list it in worker.env")
	default:
		return os.Getenv(s.SecretEnv), nil
	}
}

func (s *SASL) mechanism() sasl.Mechanism {
	scramAuth := func(ctx context.Context) (scram.Auth, error) {
		password, err := s.secret(ctx)
		return scram.Auth{User: s.User, Pass: password}, err
	}
	switch s.Mechanism {
	case Plain:
		return plain.Plain(func(ctx context.Context) (plain.Auth, error) {
			password, err := s.secret(ctx)
			return plain.Auth{User: s.User, Pass: password}, err
		})
	case ScramSHA256:
		return scram.Sha256(scramAuth)
	case ScramSHA512:
		return scram.Sha512(scramAuth)
	case OAuthBearer:
		return bearerOf(s.secret, nil)
	default:
		return nil
	}
}

// TokenLogin is for tokens that another program renews.
func TokenLogin(token func(context.Context) (string, error), extensions map[string]string) Login {
	return Login{Open: func(context.Context, []string) (sasl.Mechanism, error) {
		return bearerOf(token, extensions), nil
	}}
}

func bearerOf(token func(context.Context) (string, error), extensions map[string]string) bearer {
	return bearer{oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		text, err := token(ctx)
		return oauth.Auth{Token: text, Extensions: extensions}, err
	}), func() {}}
}

// bearer reports a refused token as an authentication error. The broker sends no error code for it, but a challenge.
type bearer struct {
	sasl.Mechanism
	refused func()
}

func (b bearer) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	_, first, err := b.Mechanism.Authenticate(ctx, host)
	return b, first, err
}

func (b bearer) Challenge(refusal []byte) (done bool, _ []byte, _ error) {
	if len(refusal) > 0 {
		b.refused()
		return false, nil, fmt.Errorf("%w (%.200q)", kerr.SaslAuthenticationFailed, refusal)
	}
	return true, nil, nil
}

func (t *TLS) load() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.ServerName}
	if t.CAFile != "" {
		pem, err := fileaccess.ReadFile(t.CAFile)
		if err != nil {
			return nil, fmt.Errorf("TLS.CAFile: %w", err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("TLS.CAFile %s has no PEM certificate; convert JKS and PKCS #12 stores", t.CAFile)
		}
	}
	if t.CertFile != "" {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if err := cmp.Or(fileaccess.CheckFile(t.CertFile), fileaccess.CheckFile(t.KeyFile)); err != nil {
				return nil, err
			}
			pair, err := tls.LoadX509KeyPair(t.CertFile, t.KeyFile)
			return &pair, err
		}
		if _, err := config.GetClientCertificate(nil); err != nil {
			return nil, fmt.Errorf("TLS.CertFile and KeyFile: %w", err)
		}
	}
	return config, nil
}

// connect returns a client that ends with ctx. The user's options override defaults, and required overrides both.
func (c *Cluster) connect(ctx context.Context, defaults []kgo.Opt, required ...kgo.Opt) (*clusterClient, error) {
	options := []kgo.Opt{
		kgo.ClientID("flink-go"), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(250 * time.Millisecond), // finds a new partition leader quickly
		kgo.RetryTimeout(requestTimeout), kgo.RetryBackoffFn(backoff),
	}
	load := c.TLSFunc
	if load == nil && c.TLS != nil {
		load = c.TLS.load
	}
	if load != nil {
		config, err := load()
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	if c.SASL != nil {
		mechanism, err := c.SASL.open(ctx, c.Brokers)
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.SASL(mechanism))
	}
	required = append(required, kgo.SeedBrokers(c.Brokers...), kgo.WithContext(ctx),
		kgo.MaxVersions(protocolVersions()))
	client, err := kgo.NewClient(slices.Concat(options, defaults, c.ClientOptions, required)...)
	if err != nil {
		return nil, err
	}
	return newClusterClient(client, c.Brokers), nil
}

// explain adds the likely cause and the remedy to an error of the client.
func (c *Cluster) explain(err error) error {
	if err == nil {
		return nil
	}
	hint := ""
	switch {
	case isThrottledLogin(err):
		hint = "the broker limits the rate of logins: lower the parallelism, or use larger brokers: "
	case isAuthentication(err):
		s := cmp.Or(c.SASL, &SASL{})
		hint = fmt.Sprintf("authentication failed with mechanism %q and user %q: check Cluster.SASL and its secret: ",
			s.Mechanism, s.User)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		hint = "the broker's certificate is not trusted: check TLS.CAFile and TLS.ServerName: "
	case isDenied(err):
		hint = "access denied: check the ACLs of this client: "
	case errors.As(err, new(*net.OpError)), errors.Is(err, context.DeadlineExceeded):
		hint = "no answer: check Cluster.Brokers and the brokers' advertised listeners: "
	}
	return c.reword(fmt.Errorf("kafka at %s: %s%w", strings.Join(c.Brokers, ","), hint, err))
}

func (c *Cluster) reword(err error) error {
	if c.Wording == nil {
		return err
	}
	return &reworded{c.Wording.Replace(err.Error()), err}
}

func (c *Cluster) rewordAll(faults []string) []string {
	for i := 0; i < len(faults) && c.Wording != nil; i++ {
		faults[i] = c.Wording.Replace(faults[i])
	}
	return faults
}

type reworded struct {
	text  string
	cause error
}

func (e *reworded) Error() string { return e.text }

func (e *reworded) Unwrap() error { return e.cause }
