package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/graph/compat"
)

func TestEditReport(t *testing.T) {
	later := []string{"covers only the rows that are read from now on"}
	kept := compat.State{Operator: "table s", Name: "position", Outcome: compat.Kept, Line: 1}
	for name, c := range map[string]struct {
		report editReport
		want   string
	}{
		"nothing changes": {editReport{
			running: true, result: compat.Same, states: []compat.State{kept}, options: []string{"--parallelism=2"},
		}, `
Yes: new.sql can continue from job totals, and gives the same result as if it had always run.
Next: flink-go upgrade --parallelism=2 totals new.sql`},
		"each explanation is given once": {editReport{running: true, result: compat.Incomplete, states: []compat.State{
			kept,
			{Operator: "o: Aggregate by a", Outcome: compat.Dropped},
			{Operator: "p: Aggregate by c", Name: "MAX(x)", Outcome: compat.Empty, Details: later, Line: 12},
			{Operator: "o: Aggregate by b", Name: "groups", Outcome: compat.Empty, Details: later, Line: 4},
			{Operator: "o: Aggregate by b", Name: "SUM(x)", Outcome: compat.Empty, Line: 4},
		}}, `
Only with consent: new.sql can continue from job totals, and gives an incomplete result, which does not cover all rows read so far.
  new.sql:4   empty    o: Aggregate by b: groups, SUM(x): covers only the rows that are read from now on
  new.sql:12  empty    p: Aggregate by c: MAX(x)
  new.sql     dropped  o: Aggregate by a: the script no longer has it
With consent, o: Aggregate by a loses its state, and the rows that were written from it are no longer updated.
With consent, p: Aggregate by c lacks all rows read so far in its MAX(x).
With consent, o: Aggregate by b lacks all rows read so far in its groups.
Next: flink-go upgrade --refill totals new.sql
Or, to accept that: flink-go upgrade --allowNonRestoredState totals new.sql`},
		"a refusal that no state explains": {editReport{refusal: errors.New("a file is damaged")}, `
No: new.sql cannot continue from the state of the savepoint.
a file is damaged
Next: change the script, and run flink-go check --from totals new.sql`},
		"a filter": {editReport{running: true, result: compat.FromNowOn, states: []compat.State{
			{Operator: "o: GroupAggregate by b", Name: "groups", Outcome: compat.Kept, Details: []string{"new: x > 1"}},
		}}, `
From now on: new.sql can continue from job totals, and applies from now on, with earlier rows left as they are.
  new.sql  kept  o: aggregation by b: groups: new: x > 1
Next: flink-go upgrade --refill totals new.sql
Or, to accept that: flink-go upgrade totals new.sql`},
		"no refill": {editReport{running: true, result: compat.FromNowOn, noRefill: []string{"table g: no history"}}, `
From now on: new.sql can continue from job totals, and applies from now on, with earlier rows left as they are.
A refill is refused: table g: no history
Next: change the script, and run flink-go check --from totals new.sql
Or, to accept that: flink-go upgrade totals new.sql`},
		"a savepoint": {editReport{result: compat.Same}, `
Yes: new.sql can continue from the savepoint, and gives the same result as if it had always run.
Next: flink-go sql -D execution.state-recovery.path=totals -f new.sql`},
	} {
		var got strings.Builder
		c.report.script, c.report.from = "new.sql", "totals"
		if err := c.report.print(&got); err != nil || got.String() != c.want[1:]+"\n" {
			t.Errorf("%s: got %v and\n%s\nwant%s", name, err, &got, c.want)
		}
	}
}
