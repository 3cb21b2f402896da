package hdfs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/colinmarc/hdfs/v2/hadoopconf"
)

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
