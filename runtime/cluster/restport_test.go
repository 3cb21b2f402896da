package cluster

import (
	"slices"
	"testing"

	"github.com/flink-go/flink-go/conf"
)

func TestRESTPortOfAPeer(t *testing.T) {
	shared := []string{
		"high-availability.type=raft", "high-availability.raft.peers=a@h1:6123/6124/9001;b@h2;c@h3", "rest.port=9000",
	}
	for want, own := range map[int][]string{
		9001: {"high-availability.raft.id=a"},
		9000: {"high-availability.raft.id=b"},
		9005: {"high-availability.raft.id=a", "rest.bind-port=9005"},
	} {
		c, err := conf.Load("", nil, slices.Concat(shared, own))
		if err != nil {
			t.Fatal(err)
		}
		if got := restPorts(c); !slices.Equal(got, onePort(want)) {
			t.Errorf("%v: ports %v, want %d", own, got, want)
		}
	}
}
