package logical

import (
	"maps"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/syntax"
)

// RepeatedRandom returns the position of a call such as RAND() that several inputs of an operator compute, or several
// plans. Such a call is in a view that is read twice, whose readers need not get the same values.
func RepeatedRandom(plans ...*Node) (at syntax.Pos, found bool) {
	repeated, known := 0, map[*Node]map[int]bool{}
	var sitesOf func(siblings []*Node) map[int]bool
	sitesOf = func(siblings []*Node) map[int]bool {
		all := map[int]bool{}
		for _, n := range siblings {
			if known[n] == nil {
				known[n] = sitesOf(n.Inputs)
				for _, e := range Expressions(n.Op) {
					addRandomSites(known[n], e)
				}
			}
			for site := range known[n] {
				if all[site] {
					repeated = max(repeated, site)
				}
			}
			maps.Copy(all, known[n])
		}
		return all
	}
	sitesOf(plans)
	return syntax.Pos(repeated - 1), repeated > 0
}

func addRandomSites(sites map[int]bool, e *expr.Expr) {
	if e.Site > 0 && e.Dependencies()&expr.OnRandomness != 0 {
		sites[e.Site] = true
	}
	for _, arg := range e.Args {
		addRandomSites(sites, arg)
	}
}
