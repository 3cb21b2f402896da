package dispatcher

import (
	"context"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
)

// DrainOutdated lets these jobs, and no others, move off the outdated TaskManagers when there is room. It returns those
// whose move for that is over, and whether one is in progress. None is repeated, because a failed one may have
// restarted its job.
func (d *Dispatcher) DrainOutdated(ctx context.Context, jobs []core.JobID) (over []core.JobID, moving bool, err error) {
	type progress struct {
		over   []core.JobID
		moving bool
	}
	p, err := rpc.Call(ctx, d.endpoint, func() (p progress, _ error) {
		for id, r := range d.runners {
			drains := slices.Contains(jobs, id) && !r.job.Dormant && r.job.RefillOf == core.JobID{}
			if drains != r.adaptation.rollsOut {
				r.adaptation.rollsOut = drains
				d.adaptSoon()
			}
			if r.adaptation.rolledOut {
				p.over = append(p.over, id)
			}
			p.moving = p.moving || r.move != nil && r.move.rollsOut
		}
		return p, nil
	})
	return p.over, p.moving, err
}
