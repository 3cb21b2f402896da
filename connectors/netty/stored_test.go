package netty

import (
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// Never replace these fixtures: a new format gets new ones.

// The log has a snapshot of two rows, and then a change. Each byte is a record.
func TestStoredLogOfATableIsRead(t *testing.T) {
	stored, err := os.ReadFile("testdata/table-log-2.json")
	var pieces [][]byte
	if err == nil {
		err = json.Unmarshal(stored, &pieces)
	}
	if err != nil {
		t.Fatal(err)
	}
	log := restoredLog{maxMemory: 1 << 20}
	state, journals, err := log.read(stream.Attachment{Read: func(each func([]byte) error) error {
		for _, piece := range pieces {
			if err := each(piece); err != nil {
				return err
			}
		}
		return nil
	}}, true)
	if err != nil || len(journals) != 1 || state.Format != 2 || journals[0].next != 6 {
		t.Fatalf("got %+v, %v", state, err)
	}
	type part struct {
		kind       frame.Kind
		flags      uint8
		from, mark uint64
		records    string
	}
	var got []part
	for _, e := range journals[0].entries {
		h, err := frame.Parse(e.wire[:frame.HeaderSize], maxFrame)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, part{e.kind, e.flags, e.from, h.Arg, string(e.wire[frame.HeaderSize:])})
	}
	want := []part{
		{frame.Watermark, topicwire.InSnapshot, 1, topicwire.SnapshotBegins, ""}, {frame.Data, topicwire.InSnapshot, 2, 0, "ab"},
		{frame.Watermark, topicwire.InSnapshot, 4, topicwire.SnapshotEnds, ""}, {frame.Data, 0, 5, 0, "c"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
