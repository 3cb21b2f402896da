// Package keystore reads the certificates and keys that Java clients are configured with. It tells JKS, PKCS #12 and
// PEM apart by their content. Its errors quote nothing of that.
package keystore

import (
	"bytes"
	"crypto/sha1" //nolint:gosec // The JKS format prescribes it.
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

var (
	jksMagic = []byte{0xfe, 0xed, 0xfe, 0xed}
	// pemBlock also matches a block in one line, as it is written in a properties file.
	pemBlock = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]+)-----([^-]*)-----END `)

	errUnreadable = errors.New("it is no JKS, PKCS #12 or PEM store of the right kind")
	errPassword   = errors.New("its password is wrong, or it is damaged")
)

// Trusted returns the certificates of a trust store. A JKS store needs no password.
func Trusted(store []byte, password string) (*x509.CertPool, error) {
	certificates, err := certificatesOf(store, password)
	if err != nil {
		return nil, err
	}
	if len(certificates) == 0 {
		return nil, errors.New("it has no certificate")
	}
	pool := x509.NewCertPool()
	for _, der := range certificates {
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("parse a certificate: %w", err)
		}
		pool.AddCert(certificate)
	}
	return pool, nil
}

func certificatesOf(store []byte, password string) (certificates [][]byte, _ error) {
	switch {
	case bytes.HasPrefix(store, jksMagic):
		entries, err := loadJKS(store, password)
		for _, alias := range entries.Aliases() {
			if entry, err := entries.GetTrustedCertificateEntry(alias); err == nil {
				certificates = append(certificates, entry.Certificate.Content)
			} else if chain, _ := entries.GetPrivateKeyEntryCertificateChain(alias); len(chain) > 0 {
				certificates = append(certificates, chain[0].Content)
			}
		}
		return certificates, err
	case pemBlock.Match(store):
		for _, block := range pemBlocks(store) {
			if block.Type == "CERTIFICATE" {
				certificates = append(certificates, block.Bytes)
			}
		}
		return certificates, nil
	}
	trusted, err := pkcs12.DecodeTrustStore(store, password)
	if err != nil { // one file may be both the key store and the trust store
		_, own, others, chainErr := pkcs12.DecodeChain(store, password)
		if chainErr != nil {
			return nil, pkcs12Error(err)
		}
		trusted = append(others, own)
	}
	for _, certificate := range trusted {
		certificates = append(certificates, certificate.Raw)
	}
	return certificates, nil
}

// Own returns the first key of a key store, with its certificates. The key's password may be "" if it is the store's.
func Own(store []byte, password, keyPassword string) (tls.Certificate, error) {
	if keyPassword == "" {
		keyPassword = password
	}
	var blocks []*pem.Block
	var err error
	switch {
	case bytes.HasPrefix(store, jksMagic):
		blocks, err = jksPair(store, password, keyPassword)
	case pemBlock.Match(store):
		blocks, err = decrypted(pemBlocks(store), keyPassword)
	default:
		blocks, err = pkcs12Pair(store, password)
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	var text []byte
	for _, block := range blocks {
		text = append(text, pem.EncodeToMemory(block)...)
	}
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		return pair, errors.New("it has no certificate with a matching private key")
	}
	return pair, nil
}

func pemBlocks(text []byte) (blocks []*pem.Block) {
	for _, m := range pemBlock.FindAllSubmatch(text, -1) {
		body := strings.Join(strings.Fields(strings.ReplaceAll(string(m[2]), `\n`, " ")), "")
		block, _ := pem.Decode(fmt.Appendf(nil, "-----BEGIN %[1]s-----\n%[2]s\n-----END %[1]s-----\n", m[1], body))
		if block != nil {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

func decrypted(blocks []*pem.Block, password string) ([]*pem.Block, error) {
	for i, block := range blocks {
		if block.Type != "ENCRYPTED PRIVATE KEY" {
			continue
		}
		key, err := decryptKey(block.Bytes, password)
		if errors.Is(err, errScheme) {
			return nil, err
		} else if err != nil {
			return nil, errors.New("the password of its key is wrong, or the key has an unusual cipher")
		}
		if blocks[i], err = keyBlock(key); err != nil {
			return nil, err
		}
	}
	return blocks, nil
}

func keyBlock(key any) (*pem.Block, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return &pem.Block{Type: "PRIVATE KEY", Bytes: der}, err
}

func loadJKS(store []byte, password string) (jks.KeyStore, error) {
	entries := jks.New(jks.WithOrderedAliases())
	if password == "" {
		store = withoutPassword(store)
	}
	if err := entries.Load(bytes.NewReader(store), []byte(password)); err != nil {
		return entries, errPassword
	}
	return entries, nil
}

// withoutPassword gives a JKS store the digest that it would have with an empty password. Java does not check the
// digest if it has no password, but the library always does.
func withoutPassword(store []byte) []byte {
	const salt = "Mighty Aphrodite" // The format puts it between the password and the content.
	content := store[:max(len(store)-sha1.Size, 0)]
	digest := sha1.Sum(append([]byte(salt), content...)) //nolint:gosec // See the import.
	return slices.Concat(content, digest[:])
}

func jksPair(store []byte, password, keyPassword string) ([]*pem.Block, error) {
	entries, err := loadJKS(store, password)
	if err != nil {
		return nil, err
	}
	for _, alias := range entries.Aliases() {
		if !entries.IsPrivateKeyEntry(alias) {
			continue
		}
		entry, err := entries.GetPrivateKeyEntry(alias, []byte(keyPassword))
		if err != nil {
			return nil, errors.New("the password of its key is wrong")
		}
		blocks := []*pem.Block{{Type: "PRIVATE KEY", Bytes: entry.PrivateKey}}
		for _, certificate := range entry.CertificateChain {
			blocks = append(blocks, &pem.Block{Type: "CERTIFICATE", Bytes: certificate.Content})
		}
		return blocks, nil
	}
	return nil, errors.New("it has no private key")
}

func pkcs12Pair(store []byte, password string) ([]*pem.Block, error) {
	key, own, others, err := pkcs12.DecodeChain(store, password)
	if err != nil {
		return nil, pkcs12Error(err)
	}
	block, err := keyBlock(key)
	blocks := []*pem.Block{block}
	for _, certificate := range append([]*x509.Certificate{own}, others...) {
		blocks = append(blocks, &pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})
	}
	return blocks, err
}

func pkcs12Error(err error) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return errPassword
	}
	return errUnreadable
}
