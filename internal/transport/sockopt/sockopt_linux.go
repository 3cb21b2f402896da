package sockopt

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Control calls do with the descriptor of a connection, if it has one.
func Control(nc net.Conn, do func(fd int)) {
	if secret, ok := nc.(interface{ NetConn() net.Conn }); ok { // TLS
		nc = secret.NetConn()
	}
	c, ok := nc.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { do(int(fd)) }) // a connection that is closed says so when it is used
	}
}

// LimitSilence makes the system end a connection whose peer has acknowledged nothing for so long. Its own limit is a
// quarter of an hour, and a write need not block before that: a producer without credits writes nothing.
func LimitSilence(nc net.Conn, limit time.Duration) {
	Control(nc, func(fd int) {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds())) // only TCP has it
	})
}

// Unanswered returns for how long the peer's machine has been silent although the system keeps asking, and whether any
// data still waits for it. Unlike LimitSilence, it does not mistake a peer that reads nothing for one that is gone.
func Unanswered(nc net.Conn) (silence time.Duration, pending bool) {
	Control(nc, func(fd int) {
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return // Only TCP has it.
		}
		pending = info.Unacked > 0 || info.Notsent_bytes > 0
		// The answer to a single probe may be on its way.
		if info.Retransmits > 0 || info.Probes > 1 {
			silence = time.Duration(min(info.Last_ack_recv, info.Last_data_recv)) * time.Millisecond
		}
	})
	return silence, pending
}

// HungUp tells whether the peer has closed a connection on which it has nothing more to say.
func HungUp(nc net.Conn) (gone bool) {
	Control(nc, func(fd int) {
		n, _, err := unix.Recvfrom(fd, make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
		gone = n == 0 && err == nil || errors.Is(err, unix.ECONNRESET)
	})
	return gone
}
