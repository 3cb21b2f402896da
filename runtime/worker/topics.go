package worker

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"net"
	"strings"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/graph/operator"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// pipelines builds the environment for the sinks and sources of job pipelines.
func pipelines(cfg *HostConfig, set *settings) *operator.Pipelines {
	p := operator.LocalPipelines()
	p.Settings, p.Insecure, p.Reads, p.Slots = set.pipelines, set.insecure, cfg.Submitted.Reads(), cfg.Slots
	p.MayRemoveFields = cfg.Submitted.Restore.AllowNonRestored
	if address := cfg.Submitted.Program.Settings[conf.NettyConnectorRegistryAddress.Key]; address != "" {
		p.Settings[conf.NettyConnectorRegistryAddress.Key] = address
	}
	if cfg.Registry != nil {
		p.Registry = Topics(cfg.Registry, set.pipelines[conf.NettyConnectorTopicStorage.Key])
	}
	if set.encrypted {
		// Derive a key, since other jobs must not learn this job's data plane secret.
		mac := hmac.New(sha256.New, cfg.Secret)
		mac.Write([]byte("pipelines"))
		p.Secret = mac.Sum(nil)
	}
	if cfg.Listener == nil {
		return p
	}
	if at, ok := cfg.Listener.Addr().(*net.TCPAddr); ok { // Only an embedded cluster has a non-TCP listener.
		p.BindHost = at.IP.String()
		p.Host, _, _ = net.SplitHostPort(cfg.DataAddress)
	}
	return p
}

// Topics returns the tasks' view of the cluster's registry, in which names are relative to the topic namespace.
func Topics(r registry.Registry, namespace string) operator.Registry { return topics{r, namespace} }

type topics struct {
	registry  registry.Registry
	namespace string
}

// Commit implements operator.Registry.
func (t topics) Commit(ctx context.Context, changes ...operator.RegistryChange) (int64, error) {
	cmd := registry.NewCommand(0)
	for _, c := range changes {
		key := registry.TopicKey(t.namespace, c.Name)
		cmd.Checks = append(cmd.Checks, registry.Unchanged(key, c.Revision))
		switch c.Action {
		case operator.RegistryCheck:
		case operator.RegistryPut:
			cmd.Operations = append(cmd.Operations, registry.PutBytes(key, c.Value))
		case operator.RegistryDelete:
			cmd.Operations = append(cmd.Operations, registry.Delete(key))
		case operator.RegistryDeleteIfEmpty:
			cmd.Operations = append(cmd.Operations, registry.DeleteIfEmpty(key))
		}
	}
	return t.registry.Commit(ctx, cmd)
}

// Read implements operator.Registry.
func (t topics) Read(ctx context.Context, name string) (operator.RegistryEntry, error) {
	key := registry.TopicKey(t.namespace, name)
	entries, _, err := t.registry.Read(ctx, &pb.ReadEntriesRequest{Kind: key.GetKind(), Name: key.GetName()})
	if err != nil || len(entries) == 0 {
		return operator.RegistryEntry{Name: name}, err
	}
	return operator.RegistryEntry{Name: name, Value: entries[0].GetValue(), Revision: entries[0].GetRevision()}, nil
}

// Watch implements operator.Registry.
func (t topics) Watch(ctx context.Context, name string, changed func([]operator.RegistryEntry) error) error {
	key, root := registry.TopicKey(t.namespace, name), registry.TopicKey(t.namespace).GetName()+"/"
	first := true
	return registry.Follow(ctx, t.registry, key.GetKind(), key.GetName(), func(entries []*pb.RegistryEntry) error {
		var news []operator.RegistryEntry
		for _, e := range entries {
			n := operator.RegistryEntry{Name: strings.TrimPrefix(e.GetKey().GetName(), root), Revision: e.GetRevision()}
			if e.GetCreated() != 0 {
				n.Value = append([]byte{}, e.GetValue()...)
			}
			if n.Below(name) { // The prefix watch also matches siblings whose names start with name.
				news = append(news, n)
			}
		}
		if len(news) == 0 && !first {
			return nil
		}
		first = false
		return changed(news)
	})
}
