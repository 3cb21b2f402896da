package machine

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
)

// network makes each process of a cluster a machine of its own for the others: a network namespace with one address, on a bridge by
// which the test reaches all of them. What one sends to another can be lost without a word.
type network struct {
	id    string // begins all names
	hosts []*host
}

// host is the end of one process.
type host struct{ space, address, mac string }

// nobody is the hardware address to which packets go that are to be lost.
const nobody = "02:00:00:00:00:ff"

// NoNetworks says why processes cannot have networks of their own here, nil if they can.
func NoNetworks() error {
	if os.Getuid() != 0 {
		return errors.New("networks of their own for processes need root")
	}
	for _, tool := range []string{"ip", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("networks of their own for processes: %w", err)
		}
	}
	n, err := newNetwork()
	if err != nil {
		return err
	}
	_, err = n.add("try")
	return errors.Join(err, n.close())
}

func ip(args ...string) error {
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// all runs commands of ip until one fails.
func all(commands ...[]string) error {
	for _, c := range commands {
		if err := ip(c...); err != nil {
			return err
		}
	}
	return nil
}

var networksCreated atomic.Uint32

func newNetwork() (*network, error) {
	var b [3]byte
	_, _ = rand.Read(b[:]) // it never fails
	// Tests of one process run in parallel and must not share a subnet.
	b[1] = byte(os.Getpid()) + byte(networksCreated.Add(1))
	n := &network{id: fmt.Sprintf("fg%x", b)}
	return n, all(
		[]string{"link", "add", n.id, "type", "bridge"},
		[]string{"addr", "add", n.address(254) + "/24", "dev", n.id},
		[]string{"link", "set", n.id, "up"},
	)
}

// address is one of a network that is for such tests (RFC 2544).
func (n *network) address(i int) string {
	var b [3]byte
	_, _ = fmt.Sscanf(n.id, "fg%2x%2x%2x", &b[0], &b[1], &b[2]) // it was made so
	return fmt.Sprintf("198.%d.%d.%d", 18+b[0]&1, b[1], i)
}

// add makes the network of a process.
func (n *network) add(name string) (*host, error) {
	i := len(n.hosts) + 1
	h := &host{n.id + "-" + name, n.address(i), fmt.Sprintf("02:00:00:00:01:%02x", i)}
	n.hosts = append(n.hosts, h)
	return h, all(
		[]string{"netns", "add", h.space},
		[]string{"link", "add", h.space, "type", "veth", "peer", "name", "eth0", "address", h.mac, "netns", h.space},
		[]string{"link", "set", h.space, "master", n.id, "up"},
		[]string{"-n", h.space, "addr", "add", h.address + "/24", "dev", "eth0"},
		[]string{"-n", h.space, "link", "set", "lo", "up"},
		[]string{"-n", h.space, "link", "set", "eth0", "up"},
	)
}

// close removes all. Processes in it must have ended.
func (n *network) close() error {
	var errs []error
	for _, h := range n.hosts {
		errs = append(errs, ip("netns", "delete", h.space)) // and its link
	}
	return errors.Join(append(errs, ip("link", "delete", n.id))...)
}

// send decides whether what one host sends to another arrives.
func (h *host) send(to *host, arrives bool) error {
	mac := nobody
	if arrives {
		mac = to.mac
	}
	return ip("-n", h.space, "neigh", "replace", to.address, "lladdr", mac, "dev", "eth0", "nud", "permanent")
}

// Cut loses all that a process sends to others from now on. They still reach it, as far as a connection can be had that way.
func (m *Machine) Cut(from *Process, to ...*Process) error { return from.reaches(to, false) }

// Mend lets it arrive again.
func (m *Machine) Mend(from *Process, to ...*Process) error { return from.reaches(to, true) }

func (p *Process) reaches(to []*Process, arrives bool) error {
	for _, other := range to {
		if other == p {
			continue
		}
		if p.host == nil {
			return errors.New("the processes have no networks of their own")
		}
		if err := p.host.send(other.host, arrives); err != nil {
			return err
		}
	}
	return nil
}
