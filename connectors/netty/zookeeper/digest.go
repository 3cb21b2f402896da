package zookeeper

import (
	"crypto/md5" //nolint:gosec // prescribed by the mechanism
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"regexp"
	"strings"
)

// digestURI is the service and host name that every ZooKeeper server uses for DIGEST-MD5.
const digestURI = "zookeeper/zk-sasl-md5"

// digestMD5 runs the client side of RFC 2831 without a security layer, and verifies that the server knows the password.
func digestMD5(user, password string, exchange func(token []byte) ([]byte, error)) error {
	challenge, err := exchange(nil)
	if err != nil {
		return err
	}
	d := digest{user: user, password: password, uri: digestURI, clientNonce: rand.Text(),
		realm: directive(challenge, "realm"), nonce: directive(challenge, "nonce")}
	if d.nonce == "" {
		return fmt.Errorf("%w: the server does not offer DIGEST-MD5; Kerberos is not supported", errRejected)
	}
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	proof, err := exchange(fmt.Appendf(nil,
		`charset=utf-8,username="%s",realm="%s",nonce="%s",nc=00000001,cnonce="%s",digest-uri="%s",response=%s,qop=auth`,
		quote(user), quote(d.realm), quote(d.nonce), d.clientNonce, d.uri, d.response("AUTHENTICATE")))
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare([]byte(directive(proof, "rspauth")), []byte(d.response(""))) != 1 {
		return fmt.Errorf("%w: the server does not know the password of user %q: check %s and %s",
			errRejected, user, keyUser, keyPassword)
	}
	return nil
}

// directive returns the value of name in a list of name=value and name="value".
func directive(message []byte, name string) string {
	m := regexp.MustCompile(`(?:^|,)\s*` + name + `=(?:"([^"]*)"|([^,]*))`).FindSubmatch(message)
	if m == nil {
		return ""
	}
	return string(m[1]) + string(m[2])
}

type digest struct{ user, password, realm, nonce, clientNonce, uri string }

// response is the client's proof for the method AUTHENTICATE, and the server's for the empty one.
func (d digest) response(method string) string {
	sum := func(parts ...string) string {
		s := md5.Sum([]byte(strings.Join(parts, ":"))) //nolint:gosec // prescribed by the mechanism
		return string(s[:])
	}
	hex := func(s string) string { return fmt.Sprintf("%x", s) }
	secret := sum(sum(latin1(d.user), latin1(d.realm), latin1(d.password)), d.nonce, d.clientNonce)
	return hex(sum(hex(secret), d.nonce, "00000001", d.clientNonce, "auth", hex(sum(method, d.uri))))
}

// latin1 encodes s in ISO 8859-1 if all its characters fit, as the RFC demands before hashing.
func latin1(s string) string {
	var b []byte
	for _, r := range s {
		if r > 0xff {
			return s
		}
		b = append(b, byte(r))
	}
	return string(b)
}
