package site

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// Site is hosts on one switch, which the calling process reaches too. In its directory, "shared" is a disk that all
// have mounted, and "local" is each host's own.
type Site struct {
	Hosts  []*Host
	Shared Disk
	dir    string
}

// Host is one machine of a site.
type Host struct {
	*Namespaces
	Name         string
	Disk         Disk
	dir          string
	address, mac string
}

// New boots hosts with the given names.
func New(dir string, names ...string) (*Site, error) {
	if !InSandbox() {
		return nil, errors.New("a site changes mounts and links, and so needs a sandbox")
	}
	s := &Site{dir: dir}
	s.Shared = Disk{dir, "images/shared", "shared", s.Shell}
	hostsFile := []byte("127.0.0.1 localhost\n")
	for i, name := range names {
		// RFC 2544 reserves these addresses for tests.
		h := &Host{Name: name, dir: dir}
		h.address, h.mac = fmt.Sprint("198.18.0.", i+1), fmt.Sprintf("02:00:00:00:01:%02x", i)
		h.Disk = Disk{dir, "images/" + name, "local", h.Shell}
		s.Hosts = append(s.Hosts, h)
		hostsFile = fmt.Appendln(hostsFile, h.address, name)
	}
	// The machine's cgroups are hidden, because one that a program creates would outlive the sandbox.
	err := s.Shell(fmt.Sprintf(`mkdir images local shared; mount -t tmpfs images images
		echo '%s' >hosts; mount --bind hosts /etc/hosts; mount -r -t tmpfs none /sys/fs/cgroup
		ip link set lo up; ip link add name switch address 02:00:00:00:00:01 type bridge
		ip address add 198.18.0.254/24 dev switch; ip link set switch up`, hostsFile))
	if err != nil {
		return nil, err
	}
	if err := errors.Join(s.Shared.format(), s.Shared.mount()); err != nil {
		return nil, err
	}
	for _, h := range s.Hosts {
		if err := errors.Join(h.Disk.format(), h.Boot()); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Shell runs a script beside the caller, in the site's directory.
func (s *Site) Shell(script string) error { return shell(s.dir, script) }

// Boot starts a host that has no power.
func (h *Host) Boot() error {
	spaces, err := NewNamespaces(h.dir, "hostname "+h.Name, "--net", "--uts")
	if err != nil {
		return err
	}
	h.Namespaces = spaces
	return errors.Join(
		shell(h.dir, fmt.Sprintf("ip link add name %s up master switch type veth peer name eth0 address %s netns %d",
			h.Name, h.mac, h.holder.Process.Pid)),
		h.Shell("ip link set lo up; ip link set eth0 up; ip address add "+h.address+"/24 dev eth0"),
		h.Disk.mount())
}

// CutPower ends hosts at once and without a last packet. Their disks lose what was not synced, and if these are all
// hosts, so does the shared one.
func (s *Site) CutPower(hosts ...*Host) error {
	var errs []error
	for _, h := range hosts {
		Signal(syscall.SIGSTOP, h.Processes()...)
	}
	for _, h := range hosts {
		errs = append(errs, s.Shell("ip link delete dev "+h.Name), h.Disk.dropUnsynced())
	}
	if len(hosts) == len(s.Hosts) {
		errs = append(errs, s.Shared.dropUnsynced(), s.Shell("umount --lazy shared"), s.Shared.mount())
	}
	for _, h := range hosts {
		Signal(syscall.SIGKILL, h.Processes()...)
		h.Close()
	}
	return errors.Join(errs...)
}

// Shell runs a script on the host, in the site's directory.
func (h *Host) Shell(script string) error {
	return run(h.Command(context.Background(), "sh", "-ec", script))
}

// Path returns a path by which the caller reaches what the host sees under a name in the site's directory.
func (h *Host) Path(name string) string {
	return fmt.Sprintf("/proc/%d/cwd/%s", h.holder.Process.Pid, name)
}

// Processes returns the IDs of the host's daemons and their descendants.
func (h *Host) Processes() []int {
	own, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/uts", h.holder.Process.Pid))
	if err != nil {
		return nil
	}
	var pids []int
	dirs, _ := filepath.Glob("/proc/[0-9]*") // The pattern is valid.
	for _, dir := range dirs {
		// A process that has ended meanwhile has no namespace.
		space, _ := os.Readlink(dir + "/ns/uts")
		pid, _ := strconv.Atoi(filepath.Base(dir))
		group, _ := syscall.Getpgid(pid)
		if space == own && group != syscall.Getpgrp() {
			pids = append(pids, pid)
		}
	}
	return pids
}

// Signal sends a signal to those of the processes that still exist.
func Signal(signal syscall.Signal, pids ...int) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, signal)
	}
}

// Cut silently loses the packets that the host sends to another, by giving them a hardware address that nobody has.
func (h *Host) Cut(to *Host) error { return h.sendTo(to, "02:00:00:00:00:ff") }

// Mend undoes Cut.
func (h *Host) Mend(to *Host) error { return h.sendTo(to, to.mac) }

func (h *Host) sendTo(to *Host, mac string) error {
	return h.Shell(fmt.Sprintf("ip neigh replace %s lladdr %s dev eth0 nud permanent", to.address, mac))
}
