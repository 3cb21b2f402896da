package worker

import (
	"testing"

	"github.com/flink-go/flink-go/conf"
)

func TestFlinksZooKeeperQuorumReachesPipelines(t *testing.T) {
	s, err := readSettings(map[string]string{"high-availability.zookeeper.quorum": "zk:2181"})
	if got := s.pipelines[conf.NettyConnectorZookeeperQuorum.Key]; err != nil || got != "zk:2181" {
		t.Errorf("quorum %q, %v", got, err)
	}
}
