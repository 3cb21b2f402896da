package worker

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"testing"

	pb "github.com/flink-go/flink-go/rpc/proto"
)

type sizedDisk struct {
	StateDisk
	memory int64
}

func (d *sizedDisk) Resize(memory int64) { d.memory = memory }
func (d *sizedDisk) Close() error        { return nil }

func TestStateMemoryFollowsTheSlots(t *testing.T) {
	c, _ := keeping(nil)
	var opened StateDiskConfig
	var d sizedDisk
	h, _ := newTestHost(t, c, func(cfg *HostConfig) {
		cfg.Slots, cfg.Settings = 1, map[string]string{"taskmanager.numberOfTaskSlots": "4"}
		cfg.OpenStateDisk = func(c StateDiskConfig) (StateDisk, error) { opened = c; return &d, nil }
	})
	h.Resize(2)
	if _, err := h.stateDisk(); err != nil {
		t.Fatal(err)
	}
	h.Resize(3)
	got := fmt.Sprint(opened.Memory>>20, opened.MaxMemory>>20, d.memory>>20, h.currentPipelines().Slots)
	if want := "256 512 384 3"; got != want {
		t.Errorf("MiB at first, at most and now, and slots of pipelines: %s, want %s", got, want)
	}
}

func TestLimitsReachTheRuntime(t *testing.T) {
	defer limitStack()
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	setLimits(&pb.WorkerLimits{MemoryBytes: 3 << 30, Processors: 5})
	if memory, procs := debug.SetMemoryLimit(-1), runtime.GOMAXPROCS(0); memory != 3<<30 || procs != 5 {
		t.Errorf("GOMEMLIMIT %d, GOMAXPROCS %d", memory, procs)
	}
}
