package subscription

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// Never replace this fixture: a new format gets a new one.
func TestStoredPositionInATableIsRead(t *testing.T) {
	stored, err := os.ReadFile("testdata/table-position-1.json")
	if err != nil {
		t.Fatal(err)
	}
	first, second := topicwire.StreamID{Era: 4}, topicwire.StreamID{Era: 4, Subtask: 1}
	at := func(number uint64) []topicwire.Share {
		return []topicwire.Share{{From: 0, To: 128, Generation: 5, Number: number}}
	}
	want := state{
		Format: 1, Groups: 128,
		Streams: []stream{
			{ID: first, Shares: at(30), Mark: 1000, Began: true, Complete: true},
			{ID: second, Shares: at(12), Mark: 900, Unread: true, Began: true, Open: true},
		},
		Taken:   []Checkpoint{{ID: 8, Streams: []topicwire.Shares{{ID: first, Shares: at(30)}, {ID: second, Shares: at(12)}}}},
		Final:   &Checkpoint{ID: 7, Streams: []topicwire.Shares{{ID: first, Shares: at(20)}}},
		Loading: loading{Done: true, From: 5},
	}
	var got state
	decoder := json.NewDecoder(bytes.NewReader(stored))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}
