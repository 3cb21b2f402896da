package hdfs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/colinmarc/hdfs/v2/hadoopconf"
	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/internal/leaktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(leaktest.Patient(m)) }

func TestAnOperationEndsWithItsContextWhileNameNodesHang(t *testing.T) {
	var hosts []string
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for i := range 2 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		hosts = append(hosts, l.Addr().String())
		if i == 1 {
			go func() { // the second is asked while the first is still silent
				defer cancel()
				if conn, err := l.Accept(); err == nil {
					t.Cleanup(func() { conn.Close() })
				}
			}()
		}
	}
	t.Setenv("HADOOP_USER_NAME", "test")
	s, err := Scheme().Open(ctx, &url.URL{Host: strings.Join(hosts, ","), Path: "/"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.List(ctx, "."); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestNameNodes(t *testing.T) {
	conf := hadoopconf.HadoopConf{
		"fs.defaultFS":                      "hdfs://prod",
		"dfs.ha.namenodes.prod":             "nn1, nn2",
		"dfs.namenode.rpc-address.prod.nn1": "a:9000",
		"dfs.namenode.rpc-address.prod.nn2": " b ",
		"dfs.namenode.rpc-address.single":   "c:9000",
		"dfs.ha.namenodes.broken":           "nn1",
	}
	for host, want := range map[string]string{
		"": "[a:9000 b:8020]", "prod": "[a:9000 b:8020]", "single": "[c:9000]", "x,y:1": "[x:8020 y:1]",
		"broken": "lacks dfs.namenode.rpc-address.broken.nn1",
	} {
		if got := fmt.Sprint(nameNodes(conf, host)); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", host, got, want)
		}
	}
	if _, err := nameNodes(nil, ""); err == nil || !strings.Contains(err.Error(), "fs.defaultFS") {
		t.Errorf("no default file system: %v", err)
	}
}
