package machine

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

const (
	// PortBlock is the number of consecutive ports that FreePorts reserves with each one that it returns.
	PortBlock = 4

	// The range is below the kernel's ephemeral ports, and above those of the test servers (12000 to 19999), of local
	// clusters (22000 to 28098) and of pipeline sinks (28444 to 28943).
	firstPort, portBlocks = 29_000, 900

	// maxReserved keeps a long campaign from using up the range. Older reservations belong to clusters that have ended.
	maxReserved = 400
)

// reserved holds a UDP socket on the first port of each block. That leaves the TCP port free, keeps other test
// processes away while its server is not listening yet or is down, and ends with this process.
var reserved struct {
	mu      sync.Mutex
	sockets []net.PacketConn
}

// FreePorts reserves n blocks of PortBlock free TCP ports, and returns the first port of each.
func FreePorts(n int) ([]int, error) {
	reserved.mu.Lock()
	defer reserved.mu.Unlock()
	var ports []int
	for _, block := range rand.Perm(portBlocks) {
		if len(ports) == n {
			break
		}
		if port := firstPort + block*PortBlock; reserve(port) {
			ports = append(ports, port)
		}
	}
	if len(ports) < n {
		return nil, fmt.Errorf("only %d of %d ports are free from %d on", len(ports), n, firstPort)
	}
	return ports, nil
}

func reserve(first int) bool {
	var c net.ListenConfig
	socket, err := c.ListenPacket(context.Background(), "udp", fmt.Sprint("127.0.0.1:", first))
	if err != nil {
		return false
	}
	for port := first; port < first+PortBlock; port++ {
		l, err := c.Listen(context.Background(), "tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			_ = socket.Close()
			return false
		}
		_ = l.Close()
	}
	if reserved.sockets = append(reserved.sockets, socket); len(reserved.sockets) > maxReserved {
		_ = reserved.sockets[0].Close()
		reserved.sockets = reserved.sockets[1:]
	}
	return true
}
