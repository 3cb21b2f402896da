package sql

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/graph/compat"
)

// The oracle computes the rows of a sink from all facts so far. It knows no state, only what reports have promised:
// the result of the current script over all rows, less each exception that a report has named.

// sinkRow has the values of the outputs as text, and is "" if there is no row.
type sinkRow string

func sinkRowOf(value func(column int) (x int64, isNull bool)) sinkRow {
	var cells []string
	for i := range outputs {
		if x, isNull := value(i); isNull {
			cells = append(cells, "NULL")
		} else {
			cells = append(cells, fmt.Sprint(x))
		}
	}
	return sinkRow(strings.Join(cells, " "))
}

// promise is what the reports so far say about the result of one statement.
type promise struct {
	// admitted has the insert-only facts that the filter of their time let pass.
	admitted map[int64]bool
	// The groups cover the facts from one arrival on, and each aggregate those from another one.
	groupsSince int
	since       [len(outputs)]int
	// outdated has the rows that may stay as they were at an edit, as long as their result stays as it was then.
	outdated map[string]struct{ written, result sinkRow }
	void     bool // the user has consented to a loss that the oracle cannot compute
}

type oracle struct {
	facts    map[bool]map[int64]fact // those of stock under true
	regions  map[int64]int64
	arrivals int
	promises map[string]*promise   // by the name of the sink
	logged   map[int]map[int64]int // by logPath: how often each ID is there
}

func (o *oracle) promise(in insert) *promise {
	if o.promises[in.name()] == nil {
		o.promises[in.name()] = &promise{admitted: map[int64]bool{}}
	}
	return o.promises[in.name()]
}

func (o *oracle) add(s *editable, f fact, changelog bool) {
	f = s.decoded(f, changelog)
	f.arrival, o.arrivals = o.arrivals, o.arrivals+1
	o.facts[changelog][f.id] = f
	if !changelog && s.logFilter >= 0 && filters[s.logFilter].holds(s, f) {
		if o.logged[s.logPath] == nil {
			o.logged[s.logPath] = map[int64]int{}
		}
		o.logged[s.logPath][f.id] = 1
	}
	for _, in := range s.inserts {
		filter := filters[in.filter]
		if !changelog {
			o.promise(in).admitted[f.id] = filter.joined || filter.holds(s, f)
		}
	}
}

func (o *oracle) result(s *editable, in insert) map[string]sinkRow {
	p, filter, groups := o.promise(in), filters[in.filter], map[string][]fact{}
	for _, f := range o.facts[in.changelog] {
		region, hasShop := o.regions[f.shop]
		f.region = region
		if in.joined && !hasShop || f.arrival < p.groupsSince ||
			!in.changelog && !p.admitted[f.id] || (in.changelog || filter.joined) && !filter.holds(s, f) {
			continue
		}
		key := fmt.Sprint(groupKeys[in.key].of(s, f))
		if in.shape == copyByID {
			key = fmt.Sprint(f.id)
		}
		groups[key] = append(groups[key], f)
	}
	rows := map[string]sinkRow{}
	for key, group := range groups {
		top := slices.MinFunc(group, func(a, b fact) int {
			return cmp.Or(cmp.Compare(b.amount, a.amount), cmp.Compare(a.id, b.id))
		})
		rows[key] = sinkRowOf(func(i int) (int64, bool) {
			if !in.columns[i] || in.shape != aggregated {
				return outputs[i].value(top), !in.columns[i]
			}
			var values []int64
			for _, f := range group {
				if f.arrival >= p.since[i] {
					values = append(values, outputs[i].value(f))
				}
			}
			if values == nil {
				return 0, !strings.HasPrefix(outputs[i].aggregate, "COUNT")
			}
			return outputs[i].combine(values), false
		})
	}
	return rows
}

// believe takes in the report on an edit. written has the rows of each topic.
func (o *oracle) believe(report *compat.Report, before, s *editable, written map[string]map[string]sinkRow) {
	maps.DeleteFunc(o.promises, func(name string, _ *promise) bool {
		return !slices.ContainsFunc(s.inserts, func(in insert) bool { return in.name() == name })
	})
	isExcepted := slices.ContainsFunc(report.States, func(f compat.State) bool { return f.Name == "rows read so far" })
	if before.nullLiteral != s.nullLiteral && !isExcepted {
		for id, f := range o.facts[false] {
			f.noNote = f.note == s.nullLiteral
			o.facts[false][id] = f
		}
	}
	for _, in := range s.inserts {
		p, staysWritten := o.promise(in), in.shape == copyByID && !in.changelog && !in.joined // it has no state
		for _, f := range report.States {
			if strings.HasPrefix(f.Operator, in.name()+":") || f.Operator == "table "+in.name() {
				staysWritten = o.believeFinding(f, s, in) || staysWritten
			}
		}
		if !staysWritten {
			continue
		}
		result := o.result(s, in)
		p.outdated = map[string]struct{ written, result sinkRow }{}
		for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(result)), maps.Keys(written[in.target()])) {
			p.outdated[key] = struct{ written, result sinkRow }{written[in.target()][key], result[key]}
		}
	}
}

// believeFinding reports whether a finding says that written rows stay as they are until their next change.
func (o *oracle) believeFinding(f compat.State, s *editable, in insert) (staysWritten bool) {
	p, isSimple := o.promise(in), in.shape == aggregated && !in.changelog && !in.joined
	coversLater := f.Details == nil || strings.HasPrefix(f.Details[len(f.Details)-1], "covers only")
	call := slices.IndexFunc(outputs[:], func(o output) bool {
		return o.aggregate == strings.ReplaceAll(f.Name, s.table(in)+".", "")
	})
	switch {
	case f.Name == "written rows":
		return true
	case f.Outcome == compat.Dropped && isSimple && strings.Contains(f.Operator, "GroupAggregate"):
	case f.Outcome != compat.Empty && f.Outcome != compat.Dropped:
	case isSimple && coversLater && f.Name == "groups":
		p.groupsSince = o.arrivals
	case isSimple && coversLater && call >= 0:
		p.since[call] = o.arrivals
	default:
		p.void = true
	}
	return false
}

// faults returns the rows of a sink that break its promise.
func (o *oracle) faults(s *editable, in insert, written map[string]sinkRow) (faults []string) {
	p, want := o.promise(in), o.result(s, in)
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(written)) {
		old, isOutdated := p.outdated[key]
		if written[key] != want[key] && (!isOutdated || old.written != written[key] || old.result != want[key]) {
			faults = append(faults, fmt.Sprintf("%s has [%s] for %s, want [%s]", in.target(), written[key], key, want[key]))
		}
	}
	slices.Sort(faults)
	return slices.Compact(faults)
}
