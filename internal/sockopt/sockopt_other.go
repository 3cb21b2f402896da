//go:build !linux

package network

import (
	"net"
	"time"
)

func limitSilence(net.Conn, time.Duration) {}

func hungUp(net.Conn) bool { return false }
