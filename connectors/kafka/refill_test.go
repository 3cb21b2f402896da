package kafka

import (
	"fmt"
	"testing"

	"github.com/flink-go/flink-go/internal/connector/sqlhooks"
)

func TestARefillNoticesDeletedTopicsAndFilledTargets(t *testing.T) {
	b, _ := newFake(t)
	topic := b.create("orders-new", 1)
	topics := sqlTopics{&SourceConfig{Cluster: b.source().Cluster, Pattern: "orders-.*", role: sqlhooks.Upserts}}
	for _, want := range []bool{false, true} {
		if found, err := topics.HasRecords(t.Context()); err != nil || found != want {
			t.Errorf("records: got %t, %v, want %t", found, err, want)
		}
		b.produce(topic, 0, "a")
	}
	for _, c := range []struct {
		split, id string
		missing   bool
	}{{"orders-new/0", "", false}, {"other/0", "", false}, {"orders-old/0", "", true}, {"orders-new/0", "00", true}} {
		read := map[string][][]byte{c.split: {fmt.Appendf(nil, `{"offset":1,"topicId":%q}`, c.id)}}
		if missing, err := topics.MissingHistory(t.Context(), read); err != nil || (missing != "") != c.missing {
			t.Errorf("%+v: got %q, %v", c, missing, err)
		}
	}
}
