package dispatcher

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/contract"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

func TestLeasedTopicsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, remote := registry.NewMemory(), core.NewJobID()
		renew := func() {
			cmd := registry.NewCommand(0)
			value := []byte(`{"job":"` + remote.String() + `","lease-millis":30000}`)
			cmd.Operations = []*pb.RegistryOperation{registry.PutBytes(registry.TopicKey("/flink", "a"), value)}
			if _, err := m.Commit(t.Context(), cmd); err != nil {
				t.Fatal(err)
			}
		}
		b := session(t, m, nil, nil)
		publish(t, m, "a", remote)
		publish(t, m, "a-local", core.NewJobID())
		all := []string{"flink/a", "flink/a-local", "flink/a-local/parallel-0", "flink/a/parallel-0"}
		for range 5 {
			renew()
			time.Sleep(25 * time.Second)
			wantTopics(t, m, all...)
		}

		b.close() // a publisher cannot renew while there is no leader
		time.Sleep(time.Hour)
		b = session(t, m, nil, nil)
		defer b.close()
		time.Sleep(25 * time.Second)
		wantTopics(t, m, all...)
		time.Sleep(10 * time.Second)
		wantTopics(t, m, all[1:3]...)
	})
}

func TestAContractOutlivesItsTopicForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, cmd := registry.NewMemory(), registry.NewCommand(0)
		defer session(t, m, nil, nil).close()
		publish(t, m, "a", core.NewJobID())
		all := []string{
			"flink/a", "flink/a/parallel-0", "flink/" + contract.EntryOf("a"), "flink/" + contract.EntryOf("b"),
		}
		for _, name := range all[2:] {
			cmd.Operations = append(cmd.Operations, registry.PutBytes(registry.TopicKey(name), []byte("{}")))
		}
		if _, err := m.Commit(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
		time.Sleep(contractLifetime - time.Minute)
		wantTopics(t, m, all...)
		time.Sleep(2 * time.Minute)
		wantTopics(t, m, all[:3]...)
	})
}
