package hdfs

import (
	"context"
	"io"
	"net"
	"testing"

	"github.com/colinmarc/hdfs/v2"

	"github.com/flink-go/flink-go/internal/transport/hadoop"
)

// deafConn records what is written, and has no reply.
type deafConn struct {
	net.Conn
	writes [][]byte
}

func (c *deafConn) Write(b []byte) (int, error) {
	c.writes = append(c.writes, append([]byte(nil), b...))
	return len(b), nil
}

func (*deafConn) Read([]byte) (int, error) { return 0, io.EOF }

// How many writes the handshake takes is not part of the library's API.
func TestASecureNameNodeGetsTheFirstRequestAndNoSecondHandshake(t *testing.T) {
	end, _ := net.Pipe()
	server := &deafConn{Conn: end}
	client, err := hdfs.NewClient(hdfs.ClientOptions{
		Addresses: []string{"127.0.0.1:1"}, User: "test",
		NamenodeDialFunc: func(context.Context, string, string) (net.Conn, error) {
			return &authenticatedConn{Conn: server}, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	_, statErr := client.Stat("/")
	if err := client.Close(); err != nil || len(server.writes) == 0 {
		t.Fatalf("%d writes, and the errors %v and %v", len(server.writes), statErr, err)
	}
	parts := hadoop.Split(server.writes[0][4:])
	if len(parts) != 3 || parts[1].Text(fieldMethodName) != "getFileInfo" {
		t.Errorf("the first write is %q, want the request", server.writes[0])
	}
}

func TestAFailedWriteBreaksTheSession(t *testing.T) {
	end, _ := net.Pipe()
	end.Close()
	conn := &nameNodeConn{Conn: end, session: new(session)}
	if _, err := conn.Write([]byte("request")); err == nil || !conn.session.broken {
		t.Errorf("got %v, and broken is %t", err, conn.session.broken)
	}
}
