package hdfs

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/colinmarc/hdfs/v2"
	"github.com/colinmarc/hdfs/v2/hadoopconf"
)

// defaultTimeout is Hadoop's default of dfs.client.socket-timeout.
const defaultTimeout = time.Minute

// configure returns the client options for the host part of a URL, and how long a server may be silent.
func configure(host string) (o hdfs.ClientOptions, timeout time.Duration, err error) {
	conf, err := hadoopconf.LoadFromEnvironment()
	if home := os.Getenv("HADOOP_HOME"); conf == nil && err == nil && home != "" {
		conf, err = hadoopconf.Load(filepath.Join(home, "etc", "hadoop"))
	}
	if err != nil {
		return o, 0, fmt.Errorf("read the Hadoop configuration: %w", err)
	}
	if o = hdfs.ClientOptionsFromConf(conf); o.KerberosClient != nil {
		return o, 0, errors.New("the Hadoop configuration asks for Kerberos, which is not supported")
	}
	if o.Addresses, err = nameNodes(conf, host); err != nil {
		return o, 0, err
	}
	if o.User = os.Getenv("HADOOP_USER_NAME"); o.User == "" {
		u, err := user.Current()
		if err != nil {
			return o, 0, fmt.Errorf("set HADOOP_USER_NAME, since the current user has no name: %w", err)
		}
		o.User = u.Username
	}
	timeout = defaultTimeout
	if ms, err := strconv.ParseInt(strings.TrimSpace(conf["dfs.client.socket-timeout"]), 10, 32); err == nil && ms > 0 {
		timeout = time.Duration(ms) * time.Millisecond
	}
	return o, timeout, nil
}

// nameNodes resolves a nameservice, a list of host[:port], or nothing, which means fs.defaultFS.
func nameNodes(conf hadoopconf.HadoopConf, host string) ([]string, error) {
	get := func(key string) string { return strings.TrimSpace(conf[key]) }
	if host == "" {
		u, err := url.Parse(cmp.Or(get("fs.defaultFS"), get("fs.default.name")))
		if err != nil || u.Scheme != "hdfs" || u.Host == "" {
			return nil, errors.New("no NameNode: write hdfs://host:port/path, or set env.hadoop.conf.dir or " +
				"HADOOP_CONF_DIR to a folder whose core-site.xml has an hdfs:// URL in fs.defaultFS")
		}
		host = u.Host
	}
	addresses := strings.Split(cmp.Or(get("dfs.namenode.rpc-address."+host), host), ",")
	if ids := get("dfs.ha.namenodes." + host); ids != "" {
		addresses = nil
		for id := range strings.SplitSeq(ids, ",") {
			key := "dfs.namenode.rpc-address." + host + "." + strings.TrimSpace(id)
			if get(key) == "" {
				return nil, fmt.Errorf("nameservice %s: the Hadoop configuration lacks %s", host, key)
			}
			addresses = append(addresses, get(key))
		}
	}
	for i, a := range addresses {
		if _, _, err := net.SplitHostPort(a); err != nil {
			addresses[i] = net.JoinHostPort(strings.Trim(a, "[]"), "8020")
		}
	}
	return addresses, nil
}
