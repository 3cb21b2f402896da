//go:build !linux

package sockopt

import (
	"net"
	"time"
)

// LimitSilence does nothing.
func LimitSilence(net.Conn, time.Duration) {}

// HungUp cannot tell.
func HungUp(net.Conn) bool { return false }

// Unanswered cannot tell.
func Unanswered(net.Conn) (silence time.Duration, pending bool) { return 0, false }
