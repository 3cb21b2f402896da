package postgres

import (
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/engine/function"
)

// joinEpochs lets materialized tables on one database agree, whatever their slots.
func (r *logReader) joinEpochs(rt *function.RuntimeContext) error {
	if epoch.PortOf(function.Services(rt)) == nil || !r.config.isRelation() {
		return nil
	}
	server, err := r.config.driverConfig()
	if err != nil {
		return err
	}
	// The system identifier would not do: the copies of a database have the same one, and logs that never agree.
	host := strings.ToLower(server.Host)
	if net.ParseIP(host).IsLoopback() {
		host = "localhost"
	}
	origin := fmt.Sprintf("database %s:%d/%s", host, server.Port, server.Database)
	r.epochs = dblog.JoinEpochs(rt, func() epoch.Stamp {
		if r.at.Snapshot || r.at.LSN == 0 { // within a snapshot that the user lets checkpoints cut
			return nil
		}
		return epoch.Stamp{origin: {From: int64(r.at.Needed), To: int64(r.at.LSN)}}
	})
	return nil
}

// heldUntil returns how long a row waits for the barrier that ends the epoch before it, or zero.
func (r *logReader) heldUntil(next *row) time.Time {
	if next.at.Done == 0 || r.at.Snapshot || r.inTransaction() {
		return time.Time{}
	}
	return r.epochs.HeldUntil(next.time)
}
