package hdfs

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flink-go/flink-go/internal/transport/hadoop"
)

// A NameNode offers a dead DataNode for about ten minutes. Hadoop's client therefore lists the nodes that failed it in
// each addBlock request. The Go library cannot, so the connections in this file watch its messages and add that list.

// exclusionTime is Hadoop's default of dfs.client.write.exclude.nodes.cache.expiry.interval.millis.
const exclusionTime = 10 * time.Minute

// Field numbers in Hadoop's protocol.
const (
	fieldMethodName   = 1 // RequestHeaderProto
	fieldExcludeNodes = 4 // AddBlockRequestProto
	fieldOverwrite    = 3 // Rename2RequestProto
	fieldBlock        = 1 // AddBlockResponseProto
	fieldLocations    = 3 // LocatedBlockProto
	fieldID           = 1 // DatanodeInfoProto
	fieldIPAddress    = 1 // DatanodeIDProto
	fieldHostName     = 2
	fieldTransferPort = 4
	fieldStatus       = 1 // BlockOpResponseProto
	fieldFirstBadLink = 2
	fieldCipherOption = 4 // DataTransferEncryptorMessageProto
)

// dataNode is an encoded DatanodeInfoProto.
type dataNode []byte

// address is host:port with the host from the given field.
func (n dataNode) address(host protowire.Number) string {
	id := hadoop.Message(n).Field(fieldID)
	return fmt.Sprintf("%s:%d", id.Text(host), id.Int(fieldTransferPort))
}

// exclusions are the DataNodes that are not written to.
type exclusions struct {
	mu    sync.Mutex
	nodes map[string]exclusion // by address
}

type exclusion struct {
	node  dataNode
	until time.Time
}

func (e *exclusions) add(n dataNode) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.nodes == nil {
		e.nodes = map[string]exclusion{}
	}
	e.nodes[n.address(fieldIPAddress)] = exclusion{n, time.Now().Add(exclusionTime)}
}

func (e *exclusions) clear() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.nodes)
}

// appendTo adds the nodes to an encoded AddBlockRequestProto.
func (e *exclusions) appendTo(request hadoop.Message) hadoop.Message {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.nodes, func(_ string, x exclusion) bool { return time.Now().After(x.until) })
	for _, x := range e.nodes {
		request = request.With(fieldExcludeNodes, x.node)
	}
	return request
}

// pipeline is what a session has seen of the block that it is writing.
type pipeline struct {
	refused bool       // the NameNode assigned no DataNodes
	nodes   []dataNode // the DataNodes that the NameNode assigned
	ready   bool       // all of them accepted the block
	opaque  bool       // the first node answers, but its replies are encrypted
	badLink string     // address of the node that failed, if the first node named it
}

// excludeFailedNodes updates the exclusions after a failed write. A failure in the middle of a block names no node; if
// a node is down, the next attempt finds it when it sets up its pipeline.
func (c *session) excludeFailedNodes() {
	c.mu.Lock()
	p := c.pipeline
	c.mu.Unlock()
	switch {
	case p.refused: // perhaps too few nodes are left, and some have recovered
		c.store.cluster.excluded.clear()
	case len(p.nodes) > 0 && p.opaque:
		for _, n := range p.nodes[1:] {
			if !c.reaches(n) && c.ctx.Err() == nil {
				c.store.cluster.excluded.add(n)
			}
		}
	case len(p.nodes) > 0 && !p.ready:
		bad := slices.IndexFunc(p.nodes, func(n dataNode) bool {
			return p.badLink == n.address(fieldIPAddress) || p.badLink == n.address(fieldHostName)
		})
		c.store.cluster.excluded.add(p.nodes[max(bad, 0)])
	}
}

// reaches tells whether a DataNode accepts a connection.
func (c *session) reaches(n dataNode) bool {
	address := n.address(fieldIPAddress)
	if c.store.options.UseDatanodeHostname {
		address = n.address(fieldHostName)
	}
	conn, err := c.dial("tcp", address, c.store.timeout)
	return err == nil && conn.Close() == nil
}

// nameNodeConn adds the exclusions to addBlock requests and notes the DataNodes in their replies. It also keeps renames
// from replacing a file, which the library always allows. The library writes each request in one piece and reads the
// reply before it sends the next.
type nameNodeConn struct {
	net.Conn
	session *session
	adding  bool   // the pending request is addBlock
	reply   []byte // the part of the addBlock reply read so far
}

func (c *nameNodeConn) Write(packet []byte) (int, error) {
	parts := hadoop.Split(packet[min(4, len(packet)):]) // RPC header, request header, request
	method := ""
	if len(parts) == 3 {
		method = parts[1].Text(fieldMethodName)
	}
	c.adding, c.reply = method == "addBlock", nil
	switch method {
	case "addBlock":
		parts[2] = c.session.store.cluster.excluded.appendTo(bytes.Clone(parts[2]))
	case "rename2":
		parts[2] = slices.Clone(parts[2]).WithInt(fieldOverwrite, 0) // the last value of a field counts
	default:
		return c.send(packet)
	}
	if _, err := c.send(hadoop.Packet(parts...)); err != nil {
		return 0, err
	}
	return len(packet), nil
}

// send notes a failure, because the library does not repeat a request that changes something.
func (c *nameNodeConn) send(packet []byte) (int, error) {
	n, err := c.Conn.Write(packet)
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	c.session.broken = c.session.broken || err != nil
	return n, err
}

func (c *nameNodeConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		_ = c.Close() // otherwise the library would match a late reply to its next request
	}
	s := c.session
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = s.broken || err != nil
	if !c.adding {
		return n, err
	}
	if c.reply = append(c.reply, b[:n]...); len(c.reply) > 4 && len(c.reply)-4 == int(binary.BigEndian.Uint32(c.reply)) {
		s.pipeline = pipeline{}
		if parts := hadoop.Split(c.reply[4:]); len(parts) == 2 { // RPC header, response
			for _, node := range parts[1].Field(fieldBlock).Fields(fieldLocations) {
				s.pipeline.nodes = append(s.pipeline.nodes, dataNode(node))
			}
		}
		s.pipeline.refused = len(s.pipeline.nodes) == 0
	}
	return n, err
}

// dataNodeConn notes the first reply of a DataNode after the SASL handshake, which reports whether the pipeline was set
// up.
type dataNodeConn struct {
	*conn
	written   bool
	handshake int // replies of the SASL handshake that are yet to come
	reply     []byte
	seen      bool
}

const (
	// maxSetupReply bounds what is kept of a reply that does not parse.
	maxSetupReply = 64 << 10

	saslMagic   = "\xde\xad\xbe\xef"
	saslReplies = 2
)

func (c *dataNodeConn) Write(b []byte) (int, error) {
	if !c.written {
		c.written = true
		if bytes.HasPrefix(b, []byte(saslMagic)) {
			c.handshake = saslReplies
		}
	}
	return c.conn.Write(b)
}

func (c *dataNodeConn) Read(b []byte) (int, error) {
	n, err := c.conn.Read(b)
	if !c.seen {
		c.reply = append(c.reply, b[:n]...)
	}
	for !c.seen {
		reply, length := protowire.ConsumeBytes(c.reply)
		if length < 0 && len(c.reply) <= maxSetupReply {
			break
		}
		c.reply = c.reply[max(length, 0):]
		c.note(reply)
	}
	return n, err
}

func (c *dataNodeConn) note(reply hadoop.Message) {
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	p := &c.session.pipeline
	if c.handshake > 0 {
		c.handshake--
		p.opaque = reply.Field(fieldCipherOption) != nil
		c.seen = p.opaque
		return
	}
	c.seen = true
	p.ready, p.badLink = bytes.Equal(reply.Field(fieldStatus), []byte{0}), reply.Text(fieldFirstBadLink)
}
