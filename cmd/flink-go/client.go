package main

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/runtime/cluster"
)

// config loads the configuration of this command, and applies its storage options to the process.
func (a *app) config(more ...string) (*conf.Config, error) {
	dir := a.configDir
	if dir == "" {
		dir = conf.Dir(a.environ)
	}
	c, err := conf.Load(dir, a.environ, slices.Concat(a.defines, more))
	if err != nil {
		return nil, usageError{err}
	}
	return c, c.ApplyStorage()
}

// address is the REST address to talk to, or several with commas between: -m, else what is configured, else the cluster that was
// started on this machine, else the default.
func (a *app) address(c *conf.Config) string {
	if a.jobmanager != "" {
		all := strings.Split(a.jobmanager, ",")
		for i, at := range all {
			all[i] = cluster.RESTURL(c, strings.TrimSpace(at))
		}
		return strings.Join(all, ",")
	}
	if peers := c.Peers(); len(peers) > 0 {
		all := make([]string, len(peers))
		for i, p := range peers {
			all[i] = cluster.RESTURL(c, p.RESTAddress()) + conf.RestPath.Get(c)
		}
		return strings.Join(all, ",")
	}
	host, hostSet := conf.RestAddress.Lookup(c)
	port, portSet := conf.RestPort.Lookup(c)
	configured := cluster.RESTURL(c, net.JoinHostPort(host, strconv.Itoa(port)))
	if l, err := cluster.FindLocal(c); err == nil {
		// The others of its JobManagers stand in for the one that is configured.
		numeric := strings.Replace(configured, "//localhost:", "//127.0.0.1:", 1)
		isConfigured := func(at string) bool {
			// With the port 0, the cluster has chosen a free one.
			return at == numeric || port == 0 && strings.HasPrefix(at, strings.TrimSuffix(numeric, "0"))
		}
		if !hostSet && (!portSet || port == 0) || slices.ContainsFunc(strings.Split(l.REST(), ","), isConfigured) {
			return l.REST()
		}
	}
	return configured + conf.RestPath.Get(c)
}

// client connects to the cluster that the command line means.
func (a *app) client() (*rest.Client, error) {
	c, err := a.config()
	if err != nil {
		return nil, err
	}
	return a.connect(c, a.address(c))
}

// connect makes a client of the JobManager at address.
func (a *app) connect(c *conf.Config, address string) (*rest.Client, error) {
	if a.archives != nil {
		return a.archives.Client()
	}
	if a.notFound != nil {
		return nil, a.notFound
	}
	o, err := cluster.ClientOptions(c)
	if err != nil {
		return nil, err
	}
	o.Header, o.Warn = rest.HeaderOf(a.environ), a.warnOnce
	if o.GetTLS != nil && a.expiring != nil {
		o.GetTLS = a.expiring.observe(o.GetTLS)
	}
	if o.RetryFor == 0 {
		o.RetryFor = time.Second // somebody waits for the answer
	}
	client, err := rest.New(address, o)
	if err != nil {
		return nil, usageError{err}
	}
	return client, nil
}
