package zookeeper

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/flink-go/flink-go/internal/transport/hedge"
)

// Parts of ZooKeeper's wire protocol that the client library does not implement.
const (
	opSASL             = 102
	codeAuthFailed     = -115
	codeSASLRequired   = -124
	maxHandshakePacket = 64 << 10
)

// dialTimeout covers name resolution, for which the library's timeout of one second is too short.
const dialTimeout = 5 * time.Second

var errRejected = errors.New("SASL authentication failed")

// dialer opens a client's connections and remembers why the last one failed, which the library only logs.
type dialer struct {
	servers        []string
	user, password string        // SASL credentials; an empty user disables SASL
	timeout        time.Duration // limit for the SASL exchange

	mu      sync.Mutex
	failure error
}

func (d *dialer) record(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failure = err
}

func (d *dialer) lastFailure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failure
}

// dial implements zk.Dialer.
func (d *dialer) dial(network, address string, _ time.Duration) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(context.Background(), network, address)
	if err == nil && len(d.servers) > 1 { // The library would wait for minutes for a frozen server's first answer.
		conn = hedge.Conn(context.Background(), conn, address, hedge.Knock(network, address))
	}
	if err != nil || d.user == "" {
		d.record(err)
		return conn, err
	}
	return &saslConn{Conn: conn, dialer: d}, nil
}

// saslConn authenticates between the server's connect response and the library's first request. ZooKeeper ties SASL to
// the connection, so this also covers reconnects. The library reads that response before it starts its goroutines.
type saslConn struct {
	net.Conn
	dialer   *dialer
	response *bytes.Reader // the connect response, held back during the exchange
}

func (c *saslConn) Read(b []byte) (int, error) {
	if c.response == nil {
		response, err := c.handshake()
		c.dialer.record(err)
		if err != nil {
			return 0, err
		}
		c.response = bytes.NewReader(response)
	}
	if c.response.Len() > 0 {
		return c.response.Read(b)
	}
	return c.Conn.Read(b)
}

// handshake returns the packets that are meant for the library.
func (c *saslConn) handshake() ([]byte, error) {
	if err := c.SetDeadline(time.Now().Add(c.dialer.timeout)); err != nil {
		return nil, err
	}
	held, err := c.readPacket()
	if err != nil {
		return nil, err
	}
	// Length, protocol version and timeout precede the session ID, which is 0 if the session has expired.
	if len(held) < 20 || binary.BigEndian.Uint64(held[12:]) == 0 {
		return held, nil
	}
	err = digestMD5(c.dialer.user, c.dialer.password, func(token []byte) ([]byte, error) {
		return c.exchange(token, &held)
	})
	return held, errors.Join(err, c.SetDeadline(time.Time{}))
}

// exchange sends a SASL token and returns the server's. Watch events that arrive meanwhile are appended to held.
func (c *saslConn) exchange(token []byte, held *[]byte) ([]byte, error) {
	const xid = 1
	var request []byte
	for _, field := range []int{12 + len(token), xid, opSASL, len(token)} {
		request = binary.BigEndian.AppendUint32(request, uint32(field))
	}
	if _, err := c.Write(append(request, token...)); err != nil {
		return nil, err
	}
	for {
		reply, err := c.readPacket() // length, xid, zxid, error code, token length, token
		if err != nil {
			return nil, err
		}
		if len(reply) < 20 {
			return nil, errors.New("truncated SASL reply")
		}
		if binary.BigEndian.Uint32(reply[4:]) != xid {
			*held = append(*held, reply...)
			continue
		}
		switch code := int32(binary.BigEndian.Uint32(reply[16:])); {
		case code == codeAuthFailed || code == codeSASLRequired:
			return nil, fmt.Errorf("%w for user %q: check %s and %s, and that the server has zookeeper.fips-mode=false",
				errRejected, c.dialer.user, keyUser, keyPassword)
		case code != 0:
			return nil, fmt.Errorf("SASL request: ZooKeeper error %d", code)
		}
		return reply[min(24, len(reply)):], nil
	}
}

// readPacket returns the next packet with its length prefix.
func (c *saslConn) readPacket() ([]byte, error) {
	packet := make([]byte, 4)
	if _, err := io.ReadFull(c.Conn, packet); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(packet)
	if n > maxHandshakePacket {
		return nil, fmt.Errorf("a reply of %d bytes: this is not a plaintext ZooKeeper port", n)
	}
	packet = append(packet, make([]byte, n)...)
	_, err := io.ReadFull(c.Conn, packet[4:])
	return packet, err
}
