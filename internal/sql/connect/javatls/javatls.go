// Package javatls turns the TLS options of Java's clients into a tls.Config. Settings do not change once they are
// read, so any goroutine may use them.
package javatls

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/format/keystore"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
)

// Options are the keys of Java's clients, without their prefix.
var Options = option.Declare("Kafka TLS",
	"These are for the brokers and for the schema registry. Files are read where the subtasks run.",
	option.Text("truststore.location", "", "The file of the trusted certificates, by default those of the system").
		OnEdit(option.IsFree),
	option.Secret("truststore.password", "The password of that file"),
	option.Choice("truststore.type", "JKS", "Its format, which is detected from the content", "JKS", "PKCS12", "PEM").
		OnEdit(option.IsFree),
	option.Secret("truststore.certificates", "The trusted certificates as PEM text, in place of a file"),
	option.Text("keystore.location", "", "The file of the client's key and certificate, for mutual TLS").
		OnEdit(option.IsFree),
	option.Secret("keystore.password", "The password of that file"),
	option.Choice("keystore.type", "JKS", "Its format, which is detected from the content", "JKS", "PKCS12", "PEM").
		OnEdit(option.IsFree),
	option.Secret("keystore.key", "The client's key as PEM text, in place of a file"),
	option.Secret("keystore.certificate.chain", "The certificates of that key as PEM text"),
	option.Secret("key.password", "The password of the key, by default that of its file"),
	option.Text("enabled.protocols", "TLSv1.2,TLSv1.3", "The versions that may be used. Older ones never are").
		OnEdit(option.IsFree),
	option.Text("cipher.suites", "", "The cipher suites that may be used, by default Go's").OnEdit(option.IsFree),
	option.Choice("endpoint.identification.algorithm", "https",
		"If it is empty, the server's certificate may be for any host name", "https", "").OnEdit(option.IsFree),
	option.Harmless("the versions are those of 'enabled.protocols'", "protocol=TLS|TLSv1.3"),
	option.Harmless("it selects a part of Java's implementation of TLS",
		"keymanager.algorithm=SunX509", "trustmanager.algorithm=PKIX", "secure.random.implementation"),
	option.Refused("TLS is that of the Go standard library", "provider=SunJSSE", "engine.factory.class"),
)

// Settings holds the TLS settings of a Java client.
type Settings struct {
	trusted, own javaStore
	keyPassword  option.SecretValue
	versions     []uint16
	suites       []uint16 // nil: any
	anyHost      bool
}

// javaStore is a file or some PEM texts, or neither.
type javaStore struct {
	key, path string
	password  option.SecretValue
	texts     []option.SecretValue
}

// Read reads Options, each under the first of the prefixes with which it is set.
func Read(o *option.Values, prefixes ...string) *Settings {
	key := func(name string) string {
		i := slices.IndexFunc(prefixes, func(prefix string) bool { return o.IsSet(prefix + name) })
		return prefixes[max(i, 0)] + name
	}
	store := func(kind string, textKeys ...string) javaStore {
		o.Choice(key(kind + "type"))
		location := key(kind + "location")
		s := javaStore{key: o.Name(location), path: o.Text(location), password: o.Secret(key(kind + "password"))}
		for _, name := range textKeys {
			if text := o.Secret(key(kind + name)); text.Text != "" && s.path != "" {
				o.Failf(location, "set either '%s' or '%s'", o.Name(location), text.Key)
			} else if text.Text != "" {
				s.key, s.texts = text.Key, append(s.texts, text)
			}
		}
		return s
	}
	t := &Settings{
		trusted: store("truststore.", "certificates"), own: store("keystore.", "certificate.chain", "key"),
		keyPassword: o.Secret(key("key.password")), anyHost: o.Choice(key("endpoint.identification.algorithm")) == "",
		versions: option.ReadParsed(o, key("enabled.protocols"), "a list with TLSv1.2 or TLSv1.3", ParseVersions),
	}
	names := option.SplitList(o.Text(key("cipher.suites")), ",")
	if len(names) == 0 {
		return t
	}
	var usable []uint16
	for _, suite := range tls.CipherSuites() {
		if slices.Contains(names, suite.Name) {
			t.suites, usable = append(t.suites, suite.ID), append(usable, suite.SupportedVersions...)
		}
	}
	t.versions = slices.DeleteFunc(t.versions, func(v uint16) bool { return !slices.Contains(usable, v) })
	if len(t.versions) == 0 {
		o.Invalid(key("cipher.suites"), "a secure suite of an enabled protocol, such as TLS_AES_128_GCM_SHA256")
	}
	return t
}

// ParseVersions returns the secure ones in a list of Java's names for the versions of TLS.
func ParseVersions(list string) (versions []uint16, ok bool) {
	for _, name := range option.SplitList(list, ",") {
		if v, ok := map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}[name]; ok {
			versions = append(versions, v)
		}
	}
	return versions, len(versions) > 0
}

// open passes the content of the store to parse, unless there is none.
func (s javaStore) open(parse func(content []byte, password string) error) error {
	if s.path == "" && s.texts == nil {
		return nil
	}
	password, err := s.password.Read()
	if err != nil {
		return err
	}
	var all strings.Builder
	for _, part := range s.texts {
		text, err := part.Read()
		if err != nil {
			return err
		}
		all.WriteString(text)
	}
	content := []byte(all.String())
	if s.path != "" {
		content, err = fileaccess.ReadFile(s.path)
	}
	if err == nil {
		err = parse(content, password)
	}
	return option.Unreadable(s.key, err)
}

// Load reads the stores, and returns the configuration of a client.
func (t *Settings) Load() (*tls.Config, error) {
	config := &tls.Config{
		MinVersion: slices.Min(t.versions), MaxVersion: slices.Max(t.versions), CipherSuites: t.suites,
		InsecureSkipVerify: t.anyHost, //nolint:gosec // verify checks the chain for any host
	}
	config.VerifyConnection = func(state tls.ConnectionState) error { return t.verify(state, config.RootCAs) }
	err := t.trusted.open(func(content []byte, password string) (err error) {
		config.RootCAs, err = keystore.Trusted(content, password)
		return err
	})
	if err != nil {
		return nil, err
	}
	if own, err := t.ownCertificate(nil); err != nil || own.PrivateKey == nil {
		return config, err
	}
	config.GetClientCertificate = t.ownCertificate
	return config, nil
}

// ownCertificate reads the store for each connection, so that it can be renewed while the job runs.
func (t *Settings) ownCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	var own tls.Certificate
	err := t.own.open(func(content []byte, password string) error {
		keyPassword, err := t.keyPassword.Read()
		if err == nil {
			own, err = keystore.Own(content, password, keyPassword)
		}
		return err
	})
	return &own, err
}

// verify checks what a tls.Config cannot express: the suites of TLS 1.3, and a chain without its host name.
func (t *Settings) verify(state tls.ConnectionState, roots *x509.CertPool) error {
	if t.suites != nil && !slices.Contains(t.suites, state.CipherSuite) {
		return fmt.Errorf("the server chose %s, which 'ssl.cipher.suites' lacks", tls.CipherSuiteName(state.CipherSuite))
	}
	if !t.anyHost {
		return nil
	}
	if len(state.PeerCertificates) == 0 {
		return errors.New("the server has no certificate")
	}
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, certificate := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(certificate)
	}
	if _, err := state.PeerCertificates[0].Verify(options); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
	}
	return nil
}
