// Package zookeeper keeps the topics of job pipelines in ZooKeeper, where the cluster's own registry shall not do: for pipelines between
// clusters, or beside programs that look for topics there.
//
//	stream.To(orders, netty.Sink[Order]("shop.orders", netty.Register(zookeeper.ZookeeperRegisterServerHandler)))
//
// nettyconnector.registerserver.zookeeper.quorum names the servers, optionally with a chroot: zk1:2181,zk2:2181/flink.
// With the keys user and password beside it, only that user may read or change topics. The key auth chooses between
// ZooKeeper's digest scheme (the default) and sasl, which is DIGEST-MD5. Kerberos is not supported.
//
// Nodes are persistent. Ephemeral ones would go with the session of a publisher that was away for a moment, and its topic would be free for
// others while it still has subscribers. The price is that only the workers of a job can delete its topics when it is over. A topic stays behind if they were
// killed, if none of its sinks runs just then, as while the job waits for slots, or if the whole cluster is stopped: deleteall <namespace>/<topic> in
// zkCli.sh frees it.
package zookeeper
