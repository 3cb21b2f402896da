package jobmaster

import (
	"encoding/hex"
	"time"

	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
)

// Config configures a JobMaster. Job, Service, ResourceManager and Log must be set. A zero duration or count is
// replaced by Flink's default.
type Config = jobmasterapi.Config

// Journal stores what another JobMaster needs to resume the job when this one is lost.
type Journal = jobmasterapi.Journal

// Recovery is the stored state from which a JobMaster takes a job over.
type Recovery = jobmasterapi.Recovery

// config is the Config of one JobMaster.
type config struct {
	Config
	owner string // the identity of a successor, which has no Graph to derive it from
}

// identity returns a value, fixed at submission, that distinguishes this job from others with the same job ID. It is ""
// for a job that cannot outlive its JobMaster.
func (c *config) identity() string {
	switch {
	case c.Journal == nil && c.Recover == nil:
		return ""
	case c.owner != "":
		return c.owner
	case c.Recover != nil:
		return hex.EncodeToString(c.Recover.Job.GetExecutionGraph())
	default:
		return c.Graph.String()
	}
}

func (c config) withDefaults() config {
	set := func(d *time.Duration, def time.Duration) {
		if *d <= 0 {
			*d = def
		}
	}
	set(&c.SlotRequestTimeout, 5*time.Minute)
	set(&c.SlotIdleTimeout, 50*time.Second)
	set(&c.HeartbeatInterval, 10*time.Second)
	set(&c.HeartbeatTimeout, 50*time.Second)
	set(&c.RescaleTimeout, 5*time.Minute)
	set(&c.RPCTimeout, 10*time.Second)
	if c.ExceptionHistory <= 0 {
		c.ExceptionHistory = 16
	}
	if c.RestoreAtOnce <= 0 {
		c.RestoreAtOnce = 256
	}
	if c.CheckpointHistory <= 0 {
		c.CheckpointHistory = 10
	}
	return c
}
