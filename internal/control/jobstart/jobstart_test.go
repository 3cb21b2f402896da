package jobstart

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// TestScripts runs testdata/start.txt. The arguments of a command are the facts, and the answer is the plan. The job's
// folder has the checkpoints 3 and 7, and an earlier leader has reserved the IDs below 20.
func TestScripts(t *testing.T) {
	datadriven.RunTest(t, "testdata/start.txt", func(t *testing.T, d *datadriven.TestData) string {
		text := func(key string) (value string) {
			d.MaybeScanArgs(t, key, &value)
			return value
		}
		f := Facts{
			Restore:  graph.Restore{Path: text("savepoint"), Claim: d.HasArg("claim")},
			Periodic: d.HasArg("periodic"), Journaled: d.HasArg("journaled"),
		}
		if d.HasArg("restart-strategy") {
			f.Patience = time.Minute
		}
		if d.HasArg("taken-over") {
			f.Pointers = &pb.CheckpointPointers{Next: 20}
		}
		if d.HasArg("checkpointed") {
			f.Pointers.Completed = []*pb.CheckpointPointer{{}}
		}
		if d.Cmd == "succeed" {
			f.Predecessor = &Predecessor{
				Latest: text("latest"), Refilled: text("refilled"), DropsState: d.HasArg("drops"), Trial: d.HasArg("trial"),
			}
		}
		return describe(For(f))
	})
}

func describe(p Plan) string {
	var out strings.Builder
	say := func(applies bool, format string, args ...any) {
		if applies {
			fmt.Fprintf(&out, format+"\n", args...)
		}
	}
	say(true, "from %s", [...]string{"nothing", "a snapshot", "its own checkpoints", "a handover"}[p.From])
	say(p.Restore.Path != "", "reads %s", p.Restore.Path)
	say(p.Restore.Claim, "claims it")
	say(p.Restore.AllowNonRestored, "may leave state behind")
	say(p.SharesNothing, "shares no files")
	say(p.IsTakeover(), "a failure stops only the JobMaster")
	if !p.UsesStorage {
		return out.String() + "needs no storage"
	}
	say(p.StoresFirstID, "stores its first ID")
	say(true, "next checkpoint %d", p.NextID([]int64{3, 7}))
	attempts := func(cause core.Kind) string {
		for failures := 1; failures < 1000; failures++ {
			if !p.Retries(failures, time.Duration(failures)*time.Second, cause) {
				return fmt.Sprint(failures)
			}
		}
		return "unlimited"
	}
	say(true, "attempts: %s in an outage, %s without permission", attempts(core.Unavailable), attempts(core.PermissionDenied))
	return out.String()
}
