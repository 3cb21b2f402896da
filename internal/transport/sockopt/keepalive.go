package sockopt

import (
	"net"
	"time"
)

// ProbeIdle makes the system probe a connection while it is idle, and end it if the peer's machine is silent for about
// so long. The probes wake neither process.
func ProbeIdle(nc net.Conn, limit time.Duration) {
	secret, ok := nc.(interface{ NetConn() net.Conn }) // TLS
	if ok {
		nc = secret.NetConn()
	}
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return
	}
	every := min(max((limit/5).Truncate(time.Second), time.Second), time.Hour) // The system counts in seconds.
	probes := net.KeepAliveConfig{Enable: true, Idle: every, Interval: every, Count: max(int(limit/every)-1, 2)}
	_ = tcp.SetKeepAliveConfig(probes) // A connection that is closed says so when it is used.
}
