package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/transport/certs"
	"github.com/flink-go/flink-go/runtime/cluster"
)

// Files that certs writes, beside the certificates.
const (
	authorityFile    = "ca.pem"
	authorityKeyFile = "ca-key.pem"
	restTokenFile    = "rest.token"
	metricsTokenFile = "metrics.token"
)

// authorityValid is how long the authority of a cluster lives.
const authorityValid = 10 * 365 * 24 * time.Hour

func newCerts(a *app) *cobra.Command {
	var dir string
	var days int
	c := &cobra.Command{
		Use:   "certs [id@host[,host...] ...]",
		Short: "Create TLS certificates and a REST token for a cluster",
		Long: "Creates a CA, a token, and certificates for each JobManager, for TaskManagers and for REST clients.\n" +
			"The JobManagers default to those in high-availability.raft.peers and in the directory, or else one.\n" +
			"List every name and IP address under which clients reach a JobManager.\n" +
			"Run it again with the same --dir to renew the certificates; running processes reload them.",
		Example: "  flink-go certs\n  flink-go certs --dir /etc/flink-go/certs jm1@host1 jm2@host2 jm3@host3",
		RunE: func(_ *cobra.Command, args []string) error {
			if days < 1 || days > 3650 {
				return usage("--days %d: expected 1 to 3650", days)
			}
			if conf.IsURL(dir) {
				return usage("--dir %s: expected a local path, not a URL", dir)
			}
			c, err := a.config()
			if err != nil {
				return err
			}
			jobManagers, err := certified(c, dir, args)
			if err != nil {
				return err
			}
			return a.makeCerts(dir, time.Duration(days)*24*time.Hour, jobManagers)
		},
	}
	c.Flags().StringVar(&dir, "dir", "certs", "output directory")
	c.Flags().IntVar(&days, "days", 365, "validity of the certificates")
	a.tells(c)
	return c
}

// jobManagerHosts has the names and addresses of JobManagers, by their IDs.
type jobManagerHosts map[string][]string

func (all jobManagerHosts) add(id string, hosts ...string) {
	known := all[id]
	for _, host := range hosts {
		if !slices.Contains(known, host) && !slices.Contains(localHosts(), host) {
			known = append(known, host)
		}
	}
	all[id] = known
}

// localHosts are in every certificate.
func localHosts() []string { return []string{"localhost", "127.0.0.1", "::1"} }

// certified are the JobManagers that get certificates in dir.
func certified(c *conf.Config, dir string, args []string) (jobManagerHosts, error) {
	if len(args) > 0 {
		return parseJobManagers(args)
	}
	all, err := issuedBefore(dir)
	if err != nil {
		return nil, err
	}
	for _, peer := range c.Peers() {
		all.add(peer.ID, peer.Host)
	}
	if len(all) == 0 {
		all.add("jm1", conf.JobManagerRPCAddress.Get(c), conf.RestAddress.Get(c)) // as cluster start names it
	}
	return all, nil
}

func parseJobManagers(args []string) (jobManagerHosts, error) {
	all := jobManagerHosts{}
	isName := func(text string) bool { return text != "" && !strings.ContainsAny(text, "/:@ ,;[]") }
	for _, arg := range args {
		id, hosts, named := strings.Cut(arg, "@")
		if !named {
			hosts = "localhost"
		}
		for host := range strings.SplitSeq(hosts, ",") {
			host = strings.TrimSpace(host)
			ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
			if err == nil {
				host = ip.WithZone("").String()
			}
			if !isName(id) || err != nil && !isName(host) {
				return nil, usage("%q: expected id@host of a JobManager, without ports, such as jm1@host1 or "+
					"jm1@host1,2001:db8::1", arg)
			}
			all.add(id, host)
		}
	}
	return all, nil
}

// issuedBefore are the JobManagers that have a certificate in dir.
func issuedBefore(dir string) (jobManagerHosts, error) {
	files, err := filepath.Glob(filepath.Join(dir, "jobmanager-*.pem"))
	if err != nil {
		return nil, fmt.Errorf("--dir %s: %w", dir, err)
	}
	all := jobManagerHosts{}
	for _, path := range files {
		pair, err := tls.LoadX509KeyPair(path, path)
		if err != nil {
			return nil, fmt.Errorf("%s cannot be renewed, so list the JobManagers as id@host arguments: %w", path, err)
		}
		who, err := certs.IdentityOf(pair.Leaf)
		if err != nil {
			return nil, fmt.Errorf("%s cannot be renewed, so list the JobManagers as id@host arguments: %w", path, err)
		}
		all.add(who.ID, pair.Leaf.DNSNames...)
		for _, ip := range pair.Leaf.IPAddresses {
			all.add(who.ID, ip.String())
		}
	}
	return all, nil
}

func (a *app) makeCerts(dir string, valid time.Duration, jobManagers jobManagerHosts) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	authority, made, err := openAuthority(dir)
	if err != nil {
		return err
	}
	if made {
		_, _ = fmt.Fprintf(a.err, "Created a new authority (CA). Processes that trust another CA refuse its "+
			"certificates. To issue certificates for an existing cluster, set --dir to the folder with its %s.\n",
			authorityKeyFile)
	}
	if !made && time.Until(authority.Expires()) < valid {
		valid = time.Until(authority.Expires())
		end := authority.Expires().Format(time.DateOnly)
		if valid <= 0 {
			return fmt.Errorf("the CA in %s expired on %s: make a new one with another --dir", dir, end)
		}
		_, _ = fmt.Fprintf(a.err, "Warning: the CA expires on %s, and these certificates with it. "+
			"docs/security.md describes how to change it.\n", end)
	}
	type issued struct {
		file  string
		who   certs.Identity
		hosts []string
	}
	all := []issued{
		{"taskmanager.pem", certs.Identity{Role: certs.TaskManager, ID: "any"}, nil},
		{"client.pem", certs.Identity{Role: certs.Client, ID: "any"}, nil},
	}
	for _, id := range slices.Sorted(maps.Keys(jobManagers)) {
		who := certs.Identity{Role: certs.JobManager, ID: id}
		all = append(all, issued{"jobmanager-" + id + ".pem", who, jobManagers[id]})
	}
	for _, i := range all {
		b, err := authority.Issue(i.who, slices.Concat(i.hosts, localHosts()), valid)
		if err != nil {
			return fmt.Errorf("issue the certificate of %s: %w", i.who, err)
		}
		if err := replaceFile(filepath.Join(dir, i.file), b); err != nil {
			return err
		}
	}
	token := filepath.Join(dir, restTokenFile)
	for _, path := range []string{token, filepath.Join(dir, metricsTokenFile)} {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			if err := cluster.MakeToken(path); err != nil {
				return err
			}
		}
	}

	until := time.Now().Add(valid).Format(time.DateOnly)
	configuration := map[string]string{
		conf.SSLInternalEnabled.Key:       "true",
		conf.SSLInternalKeystore.Key:      dir,
		conf.NettyConnectorSSLEnabled.Key: "true",
		conf.SSLRestEnabled.Key:           "true",
		conf.RestAuthType.Key:             "token",
		conf.RestAuthTokenFile.Key:        token,
	}
	w := a.out
	_, _ = fmt.Fprintf(w, "In %s, valid until %s:\n\n", dir, until)
	_, _ = fmt.Fprintf(w, "  %-24s the CA's certificate, for every machine and client\n"+
		"  %-24s the CA's key: keep it, but on no machine of the cluster\n", authorityFile, authorityKeyFile)
	_, _ = fmt.Fprintf(w, "  %-24s for clients of REST, and all JobManagers\n", restTokenFile)
	_, _ = fmt.Fprintf(w, "  %-24s for Prometheus, and every process that it scrapes\n", metricsTokenFile)
	out := issuedFiles{Dir: dir, Until: until, Configuration: configuration}
	for _, i := range all {
		var whose string
		switch i.who.Role {
		case certs.JobManager:
			whose = "for the JobManager on " + cmp.Or(strings.Join(i.hosts, ", "), "localhost")
		case certs.TaskManager:
			whose = "for every TaskManager"
		case certs.Client:
			whose = "for clients of REST, where " + conf.SSLRestAuthentication.Key + " is true"
		}
		_, _ = fmt.Fprintf(w, "  %-24s %s\n", i.file, whose)
		out.Certificates = append(out.Certificates, i.file)
	}
	_, _ = fmt.Fprintf(w, "\nEach machine needs %s and its own certificate. JobManagers and clients also need the "+
		"REST token. Add this to the configuration:\n\n", authorityFile)
	for _, key := range slices.Sorted(maps.Keys(configuration)) {
		_, _ = fmt.Fprintf(w, "  %s: %s\n", key, configuration[key])
	}
	return a.outcome(out)
}

// issuedFiles is what certs says in JSON.
type issuedFiles struct {
	Dir           string            `json:"dir"`
	Until         string            `json:"valid-until"`
	Certificates  []string          `json:"certificates"` // files in it
	Configuration map[string]string `json:"configuration"`
}

// openAuthority reads the authority in a folder, or makes one.
func openAuthority(dir string) (authority *certs.Authority, made bool, err error) {
	path := filepath.Join(dir, authorityKeyFile)
	b, err := os.ReadFile(path)
	if err == nil {
		if authority, err = certs.ReadAuthority(b); err != nil {
			return nil, false, fmt.Errorf("%s: %w", path, err)
		}
		return authority, false, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, false, err
	}
	if _, err := os.Stat(filepath.Join(dir, authorityFile)); err == nil {
		return nil, false, fmt.Errorf("%s is there without its key, %s: new certificates by another authority would not be trusted; bring the key back, or take another --dir", filepath.Join(dir, authorityFile), authorityKeyFile)
	}
	if authority, err = certs.NewAuthority(authorityValid); err != nil {
		return nil, false, err
	}
	if b, err = authority.PEM(); err != nil {
		return nil, false, err
	}
	return authority, true, errors.Join(replaceFile(path, b), replaceFile(filepath.Join(dir, authorityFile), authority.Certificate()))
}

// replaceFile writes a file for its owner alone, as a whole: a process that reads it again meets no half.
func replaceFile(path string, b []byte) error {
	if err := os.WriteFile(path+".new", b, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
