//go:build e2e

package storage_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage/hdfs"
)

func TestHDFSLeavesANameNodeThatHangs(t *testing.T) {
	healthy := strings.TrimPrefix(address(t, "hdfs"), "hdfs://")
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	site := "<configuration>"
	for name, value := range map[string]string{
		"fs.defaultFS": "hdfs://prod", "dfs.ha.namenodes.prod": "a,b", "dfs.client.socket-timeout": "3600000",
		"dfs.namenode.rpc-address.prod.a": silent.Addr().String(), "dfs.namenode.rpc-address.prod.b": healthy,
	} {
		site += fmt.Sprintf("<property><name>%s</name><value>%s</value></property>", name, value)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "hdfs-site.xml"), []byte(site+"</configuration>"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HADOOP_CONF_DIR", dir)
	r := storage.NewRegistry(map[string]storage.Scheme{"hdfs": hdfs.Scheme()})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for _, host := range []string{"prod", "", silent.Addr().String() + "," + healthy} {
		folder := "/" + rand.Text()
		if err := open(t, r, "hdfs://"+host+folder).Put(ctx, "a", []byte("x")); err != nil {
			t.Fatalf("%q: %v", host, err)
		}
		if got := read(t, open(t, r, "hdfs://"+healthy+folder), "a"); got != "x" {
			t.Errorf("%q: read %q", host, got)
		}
	}
}

// With two DataNodes and a replication of three, the NameNode puts the dead one into every pipeline.
func TestHDFSWritesAroundADeadDataNode(t *testing.T) {
	_, location := startHDFS(t)
	control := func(args ...string) {
		t.Helper()
		if out, err := exec.Command("bash", append([]string{script("hdfs")}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	folder := func() *storage.Folder { // of a new client, which has excluded no node
		return open(t, storage.NewRegistry(map[string]storage.Scheme{"hdfs": hdfs.Scheme()}), location)
	}
	control("add", "1")
	content := bytes.Repeat([]byte(rand.Text()), 200_000)
	if err := folder().Put(t.Context(), "before", content); err != nil {
		t.Fatal(err)
	}
	w, err := folder().Create(t.Context(), "during")
	if err != nil {
		t.Fatal(err)
	}
	for i, piece := range [][]byte{content[:3<<20], content[3<<20 : 3<<20+100], content[3<<20+100:]} {
		if i == 2 {
			control("kill", "1")
		}
		if _, err := w.Write(piece); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Commit(); err != nil {
		t.Fatal(err)
	}
	for i := range 12 { // the dead node is first or second in the pipeline, at random
		if err := folder().Put(t.Context(), fmt.Sprint("after", i), content[:100]); err != nil {
			t.Error(err)
		}
	}
	for name, want := range map[string][]byte{"before": content, "during": content, "after11": content[:100]} {
		if got := read(t, folder(), name); got != string(want) {
			t.Errorf("%s has %d bytes that differ from the %d written", name, len(got), len(want))
		}
	}
	if left, err := folder().ListUnfinished(t.Context()); len(left) > 0 || err != nil {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
