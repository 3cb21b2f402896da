// Package members opens a JobManager's part of the registry: only commands link its log on disk.
package members

import (
	"github.com/flink-go/flink-go/runtime/cluster"
	"github.com/flink-go/flink-go/runtime/registry/node"
)

// Open is a cluster.OpenMember with a log on disk.
func Open(cfg cluster.MemberConfig) (cluster.Member, error) {
	c := node.Config{
		ID: cfg.ID, Dir: cfg.Dir, Cluster: cfg.Cluster,
		Listener: cfg.Listener, Address: cfg.Address, Join: cfg.Join, MayFound: cfg.MayFound, TLS: cfg.TLS,
		RPCAddress: cfg.Lead.GetRpcAddress(), RESTAddress: cfg.Lead.GetRestAddress(),
		Service: cfg.Service, Contender: cfg.Contender, Log: cfg.Log,
		SnapshotEvery: uint64(cfg.SnapshotThreshold),
	}
	for _, p := range cfg.Peers {
		c.Peers = append(c.Peers, node.Peer{ID: p.ID, Address: p.RaftAddress()})
	}
	n, err := node.Open(c)
	if err != nil {
		if cfg.Listener != nil {
			_ = cfg.Listener.Close() // it may be closed already
		}
		return nil, err
	}
	return n, nil
}
