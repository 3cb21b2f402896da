package hdfs

import (
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/colinmarc/hdfs/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/internal/transport/hadoop"
)

func listen(t *testing.T) (net.Listener, dataNode) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	id := hadoop.Message{}.WithText(fieldIPAddress, "127.0.0.1").
		WithInt(fieldTransferPort, int64(l.Addr().(*net.TCPAddr).Port))
	return l, dataNode(hadoop.Message{}.With(fieldID, id))
}

func TestTheDeadNodeOfAPipelineIsExcluded(t *testing.T) {
	first, a := listen(t)
	_, b := listen(t)
	last, dead := listen(t)
	last.Close()
	success := hadoop.Message{}.WithInt(fieldStatus, 0)
	challenge := slices.Clone(success).WithText(2, "nonce")
	cipher := slices.Clone(success).WithText(fieldCipherOption, "keys")
	failure := hadoop.Message{}.WithInt(fieldStatus, 1).WithText(fieldFirstBadLink, dead.address(fieldIPAddress))
	for name, c := range map[string]struct {
		request string
		replies []hadoop.Message
		want    dataNode
	}{
		"plain":                {"op", []hadoop.Message{failure}, dead},
		"authenticated":        {saslMagic, []hadoop.Message{challenge, success, failure}, dead},
		"encrypted":            {saslMagic, []hadoop.Message{challenge, cipher, hadoop.Message("ciphertext")}, dead},
		"first node is silent": {saslMagic, nil, a},
		"pipeline was set up":  {saslMagic, []hadoop.Message{challenge, success, success}, nil},
	} {
		s := &session{
			store: &store{cluster: &cluster{}, timeout: time.Minute}, ctx: t.Context(), dialing: t.Context(),
			conns: map[*conn]bool{}, pipeline: pipeline{nodes: []dataNode{a, b, dead}},
		}
		client, err := s.dialDataNode(t.Context(), "tcp", first.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := first.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = client.Write([]byte(c.request))
		_, _ = io.ReadFull(server, make([]byte, len(c.request)))
		for _, reply := range c.replies {
			_, _ = server.Write(protowire.AppendBytes(nil, reply))
		}
		server.Close()
		_, _ = io.ReadAll(client)
		client.Close()
		s.excludeFailedNodes()
		var want []string
		if c.want != nil {
			want = append(want, c.want.address(fieldIPAddress))
		}
		if got := slices.Collect(maps.Keys(s.store.cluster.excluded.nodes)); !slices.Equal(got, want) {
			t.Errorf("%s: excluded %v, want %v", name, got, want)
		}
	}
}

func TestEncryptedFilesAreRefused(t *testing.T) {
	const fieldEncryption = 15
	var status hdfs.FileStatus
	partial := proto.UnmarshalOptions{AllowPartial: true}
	if err := partial.Unmarshal(hadoop.Message{}.With(fieldEncryption, nil), &status); err != nil {
		t.Fatal(err)
	}
	if err := checkUnencrypted(&status); err == nil || !strings.Contains(err.Error(), "encryption zone") {
		t.Errorf("got %v", err)
	}
}
