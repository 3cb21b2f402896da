package zookeeper_test

import (
	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/connectors/netty/zookeeper"
	"github.com/flink-go/flink-go/connectors/stdio"
)

// This job prints a topic that it finds in ZooKeeper. It needs nettyconnector.registerserver.zookeeper.quorum.
func ExampleZookeeperRegisterServerHandler() {
	words := netty.Source[string]("words", netty.Register(zookeeper.ZookeeperRegisterServerHandler))
	job.Main("example", func(env *stream.Env) { stream.To(stream.From(env, words), stdio.Print) })
}
