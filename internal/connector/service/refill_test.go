package service

import (
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

func TestRefillIsRefused(t *testing.T) {
	for _, name := range []servicewire.Name{{Kind: servicewire.Input, Text: "a"}, {Kind: servicewire.View, Text: "a"}} {
		e := new(fakeMaster).endpoint()
		e.op.Filling = new(refill.Filling)
		err := e.open(nil, name, servicewire.Description{}, nil)
		if !stream.IsPermanent(err) || !strings.Contains(err.Error(), "cannot be refilled") {
			t.Errorf("%s: got %v", name, err)
		}
		e.close()
	}
}
