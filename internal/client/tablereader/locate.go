package tablereader

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// Publisher says where a topic is served.
type Publisher struct {
	Job       core.JobID
	Addresses []string // by subtask
	Secret    []byte   // nil without TLS
}

// Locate finds the publisher of a topic. A Client calls it for its first read of the topic, after a failure, and every
// few seconds while it reads.
type Locate func(ctx context.Context, topic string) (Publisher, error)

// ErrNoPublisher is the error of a Locate for a topic that is not registered.
var ErrNoPublisher error = core.E("", core.NotFound, "", errors.New("no running job publishes it"))

// Complete returns an error unless all subtasks have an address.
func (p *Publisher) Complete() error {
	if len(p.Addresses) == 0 || slices.Contains(p.Addresses, "") {
		return errors.New("some subtasks of its publisher are not running")
	}
	return nil
}

// InRegistry finds topics in a cluster's registry, in the entries that package netty writes.
func InRegistry(r registry.Registry, namespace string) Locate {
	read := func(ctx context.Context, into any, path ...string) (found bool, err error) {
		key := registry.TopicKey(append([]string{namespace}, path...)...)
		entries, _, err := r.Read(ctx, &pb.ReadEntriesRequest{Kind: key.GetKind(), Name: key.GetName()})
		if err == nil && len(entries) > 0 {
			err = json.Unmarshal(entries[0].GetValue(), into)
		}
		if err != nil {
			return false, fmt.Errorf("read the registry: %w", err)
		}
		return len(entries) > 0, nil
	}
	return func(ctx context.Context, name string) (Publisher, error) {
		var topic struct {
			Job         core.JobID `json:"job"`
			Parallelism int        `json:"parallelism"`
			Secret      []byte     `json:"secret"`
		}
		found, err := read(ctx, &topic, name)
		if err != nil {
			return Publisher{}, err
		} else if !found {
			return Publisher{}, ErrNoPublisher
		}
		p := Publisher{Job: topic.Job, Secret: topic.Secret}
		for i := 0; i < topic.Parallelism && !slices.Contains(p.Addresses, ""); i++ {
			var subtask struct {
				Host string `json:"host"`
				Port int    `json:"port"`
			}
			if _, err := read(ctx, &subtask, name, "parallel-"+strconv.Itoa(i)); err != nil {
				return p, err
			}
			p.Addresses = append(p.Addresses, Address(subtask.Host, subtask.Port))
		}
		return p, p.Complete()
	}
}

// Address returns that of a registered subtask, or "" if it has ended.
func Address(host string, port int) string {
	if port == 0 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}
