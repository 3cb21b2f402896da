package cluster

import (
	"math/rand/v2"
	"net"

	"github.com/flink-go/flink-go/conf"
)

const (
	// portRange is how far from the configured port the port of another JobManager may be.
	portRange = 99
	// anyFirst and anyRange bound the random ports. They also stay below nettyconnector.sinkserver.port.range.
	anyFirst, anyRange = 22_000, 6_000
)

// newPeers gives the JobManagers of a new local cluster free ports, from the configured ones upward.
func newPeers(c *conf.Config, plan []LocalJobManager) ([]conf.Peer, error) {
	var held heldPorts
	defer held.release()
	rest, err := held.take(len(plan), conf.RestPort.Get(c), conf.RestPort.Key)
	if err != nil {
		return nil, err
	}
	// A TaskManager that is started by hand looks for a JobManager at this port, and learns of the others.
	var rpc []int
	firstRPC := conf.JobManagerRPCPort.Get(c)
	if firstRPC != 0 && held.tryTake(firstRPC) {
		rpc = append(rpc, firstRPC)
	}
	// Nobody looks for Raft at its default port, so the ports are random unless the user has chosen one.
	firstRaft, isSet := conf.RaftPort.Lookup(c)
	if !isSet {
		firstRaft = 0
	}
	raft, err := held.take(len(plan), firstRaft, conf.RaftPort.Key)
	if err != nil {
		return nil, err
	}
	otherRPC, err := held.take(len(plan)-len(rpc), 0, conf.JobManagerRPCPort.Key)
	if err != nil {
		return nil, err
	}
	rpc = append(rpc, otherRPC...)
	peers := make([]conf.Peer, len(plan))
	for i := range plan {
		peers[i] = conf.Peer{ID: plan[i].ID, Host: loopbackHost, RPC: rpc[i], Raft: raft[i], REST: rest[i]}
	}
	return peers, nil
}

const loopbackHost = "127.0.0.1"

// heldPorts listens on the free loopback ports that it has found, so that it finds none twice.
type heldPorts []net.Listener

// take finds n ports, starting at first, or at a random port if first is 0. The random ports are below the ephemeral
// range, so that the OS does not assign them to connections while a crashed JobManager is down. An error names key.
func (h *heldPorts) take(n, first int, key string) ([]int, error) {
	if first == 0 {
		first = anyFirst + rand.IntN(anyRange)
	}
	candidates := conf.Ports{{From: first, To: min(first+portRange, 65535)}}
	var ports []int
	for range n {
		l, err := listen(loopbackHost, candidates, key)
		if err != nil {
			return nil, err
		}
		*h = append(*h, l)
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

// tryTake takes exactly this port, and reports whether it was free.
func (h *heldPorts) tryTake(port int) bool {
	l, err := listen(loopbackHost, onePort(port), "")
	if err == nil {
		*h = append(*h, l)
	}
	return err == nil
}

func (h *heldPorts) release() {
	for _, l := range *h {
		_ = l.Close() // It has no connections.
	}
}
