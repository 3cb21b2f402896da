package cluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/web"
)

// restTokens returns the tokens that REST accepts, or nil if token authentication is off. A JobManager without peers
// generates the token file if it does not exist.
func restTokens(c *conf.Config, dir *workDir, log *slog.Logger) ([]web.Token, error) {
	if conf.RestAuthType.Get(c) != "token" {
		return nil, nil
	}
	path := conf.RestAuthTokenFile.Get(c)
	if path == "" {
		path = filepath.Join(dir.path, tokenFile)
	}
	tokens, err := readTokens(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return tokens, err
	}
	if c.HighlyAvailable() {
		return nil, core.E("read REST token", core.Invalid, "", fmt.Errorf("%s: all JobManagers of a cluster need the same token, in a file of their own that exists (%w)", conf.RestAuthTokenFile.Key, err))
	}
	if err := MakeToken(path); err != nil {
		return nil, err
	}
	log.Info("REST wants a token", "file", path)
	return readTokens(path)
}

// metricsTokenFile is next to the REST token file. Its tokens grant access only to the Prometheus endpoints, so a
// TaskManager does not need the REST tokens.
const metricsTokenFile = "metrics.token"

// prometheusTokens returns the tokens that a Prometheus endpoint at host accepts. A loopback endpoint requires none.
func prometheusTokens(c *conf.Config, host string) ([]web.Token, error) {
	if conf.RestAuthType.Get(c) != "token" || conf.IsLoopback(host) {
		return nil, nil
	}
	path := conf.RestAuthTokenFile.Get(c)
	if path == "" {
		return nil, core.E("read REST tokens", core.Invalid, "", fmt.Errorf("%s: a page for Prometheus that others reach wants the token of REST, in a file that exists", conf.RestAuthTokenFile.Key))
	}
	var all []web.Token
	own := filepath.Join(filepath.Dir(path), metricsTokenFile)
	for _, file := range []string{path, own} {
		tokens, err := readTokens(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		all = append(all, tokens...)
	}
	if len(all) == 0 {
		return nil, core.E("read the tokens for Prometheus", core.Invalid, "",
			fmt.Errorf("neither %s nor %s exists; flink-go certs creates them", own, path))
	}
	return all, nil
}

// MakeToken writes a new token with full access to a file.
func MakeToken(path string) error {
	token := rand.Text() + rand.Text() // 260 bits
	if err := os.WriteFile(path, []byte(token+"\n"), 0o600); err != nil {
		return core.E("write REST token", core.Invalid, "", err)
	}
	return nil
}

// tokenFile is the default name of a JobManager's token file.
const tokenFile = "rest.token"

// ClientToken returns the token that a client on this machine sends to a JobManager. It comes from the configured file,
// or else from the local cluster. It is "" if no token is required.
func ClientToken(c *conf.Config) (string, error) {
	path := conf.RestAuthTokenFile.Get(c)
	if path == "" {
		l, err := FindLocal(c)
		if err != nil {
			return "", nil //nolint:nilerr // without a cluster here there is no token to show
		}
		if path = l.tokenFile(); path == "" {
			return "", nil
		}
	}
	tokens, err := readTokens(path)
	if err != nil {
		return "", err
	}
	return tokens[0].Text, nil
}

// tokenFile returns the path of the token that was generated for this cluster, or "" if there is none.
func (l *Local) tokenFile() string {
	var places []string
	if l.WorkDir != "" {
		places = []string{l.WorkDir, filepath.Join(l.WorkDir, "jm_*")}
	}
	for _, j := range l.JobManagers {
		for _, dir := range j.Dirs {
			places = append(places, dir, filepath.Dir(dir))
		}
	}
	for _, dir := range places {
		if found, _ := filepath.Glob(filepath.Join(dir, tokenFile)); len(found) > 0 { // the patterns are well formed
			return found[0]
		}
	}
	return ""
}

// readTokens reads a token file, and refuses one that others than its owner and group can access. The group is allowed
// because Kubernetes grants access to a mounted Secret through one.
func readTokens(path string) ([]web.Token, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, core.E("read REST tokens", core.Invalid, "", err)
	}
	if info.Mode().Perm()&0o007 != 0 {
		return nil, core.E("read REST tokens", core.PermissionDenied, "", fmt.Errorf("%s may be read by others (mode %#o): want 0600", path, info.Mode().Perm()))
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, core.E("read REST tokens", core.Invalid, "", err)
	}
	tokens, err := web.ParseTokens(string(b))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return tokens, nil
}
