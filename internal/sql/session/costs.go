package session

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/logical"
)

const statisticsTimeout = 10 * time.Second

// costs returns what guides the plan of the next statement. The workers of a Go program cannot know what its client has
// seen, and the checkpoints of a job must fit its plan also after the files have changed: both do without statistics.
func (p *planner) costs() logical.Costs {
	c := logical.Costs{
		BroadcastBytes: int64(conf.TableBroadcastThreshold.In(p.settings)),
		Reorder:        conf.TableJoinReorder.In(p.settings), RuntimeFilters: conf.TableRuntimeFilter.In(p.settings),
		Share: conf.TableReuseSubPlans.In(p.settings) && conf.TableOnError.In(p.settings) == "fail" &&
			conf.TableDeadLetterTable.In(p.settings) == "",
	}
	config := plan.New("", forPlan(p.settings)).Config()
	c.Parallelism = config.Parallelism
	if p.facts != nil && config.Checkpointing.Interval <= 0 {
		c.Statistics = p.statistics
	}
	return c
}

// statistics returns those of a table as the client saw them, so that workers build the same graph.
func (p *planner) statistics(t *connect.Table) (s logical.Statistics, known bool) {
	key := fmt.Sprintf("statistics %s %x", t.Name, xxhash.Sum64(logical.AppendKey(nil, t, nil)))
	if rows, counted := p.tableRows[t.Options["topic"]]; counted && t.Traits().IsTopic {
		p.facts[key] = fmt.Sprintf(`{"Rows":%d}`, rows)
	}
	text, err := p.fact(key, func() (string, error) {
		if p.forGateway && t.Traits().Describes { // Only a worker has the secrets and the network for that.
			return "", nil
		}
		ctx, cancel := p.readingFiles(statisticsTimeout)
		defer cancel()
		stats, ok := connect.Statistics(ctx, t)
		if !ok {
			return "", nil
		}
		text, err := json.Marshal(logical.StatisticsOf(t, stats))
		return string(text), err
	})
	known = err == nil && json.Unmarshal([]byte(text), &s) == nil
	return s, known
}
