package autoscaler

import (
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

const (
	// saturated is the busy time from which a vertex limits the job.
	saturated = 0.9
	// retryAfter is how long a step that did not help is not tried again, unless the job's capacity changes.
	retryAfter = 24 * time.Hour
	// capacityChange is the factor by which capacity must differ to count as changed.
	capacityChange = 1.3
	// A source lags if its backlog is at least leastBacklog records, and takes at least leastLag to read.
	leastBacklog, leastLag = 100, 30 * time.Second
)

// policy decides the parallelism of the vertices of one job. It is pure: samples go in, decisions come out.
type policy struct {
	samples []sample // of the metrics window, and one before it

	low map[string]lull // by the ID of a group that could do with fewer subtasks

	refused rest.ScalingDecision // the latest step up that failed
	// The source whose fetches last limited the job. Its busy time does not show that limit once it has caught up.
	fetching  load
	fetchedAt time.Time
}

// lull is a time of low load.
type lull struct {
	since time.Time
	peak  int // the most subtasks that were needed in it
}

// step has the decisions that were made together, that for the busiest vertex first.
type step []rest.ScalingDecision

func (s step) first() (d rest.ScalingDecision) {
	if len(s) > 0 {
		return s[0]
	}
	return d
}

// verdict is the answer to a sample.
type verdict struct {
	step   step // empty if nothing is to change
	reason string
}

// change adds a decision to the verdict.
func (v *verdict) change(g group, to int, format string, args ...any) {
	v.step = append(v.step, rest.ScalingDecision{
		Vertex: g.id, VertexName: g.name, From: g.parallelism, To: to, Reason: fmt.Sprintf(format, args...),
	})
	v.reason = v.step[0].Reason
}

func hold(format string, args ...any) verdict { return verdict{reason: fmt.Sprintf(format, args...)} }

// add keeps a sample, and returns why the samples do not suffice yet, or "".
func (p *policy) add(now sample, c settings, last rest.ScalingDecision) string {
	stable := latest(now.started, time.UnixMilli(last.Time)).Add(c.stabilization)
	if now.fault != "" ||
		len(p.samples) > 0 && (p.samples[0].at.Before(stable) || len(p.samples[0].vertices) != len(now.vertices)) {
		p.samples, p.low = nil, nil
	}
	if last.Outcome == rest.ScalingFailed && last.To > last.From {
		p.refused = last
	}
	if now.fault != "" {
		return fmt.Sprintf("it waits, because the job is stalled (%s)", now.fault)
	}
	if now.at.Before(stable) {
		return fmt.Sprintf("it waits %s for the job to stabilize", stable.Sub(now.at).Round(time.Second))
	}
	p.samples = append(p.samples, now)
	for len(p.samples) > 2 && now.at.Sub(p.samples[1].at) >= c.window {
		p.samples = p.samples[1:]
	}
	if missing := c.window - now.at.Sub(p.samples[0].at); missing > 0 {
		return fmt.Sprintf("it measures the load for another %s", missing.Round(time.Second))
	}
	return ""
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// decide takes the next sample of a job. last is the latest step that was acted on.
func (p *policy) decide(now sample, c settings, last step) verdict {
	if waits := p.add(now, c, last.first()); waits != "" {
		return verdict{reason: waits}
	}
	s := summarize(p.samples)
	capacity := s.capacity()
	v := p.judge(now.at, s, c, last)
	for i := range v.step {
		d := &v.step[i]
		if d.Time, d.Capacity = now.at.UnixMilli(), capacity; d.Undoes {
			d.Capacity = last[0].Capacity // from before the step, to tell when that has changed
		}
	}
	if len(v.step) > 0 && slices.ContainsFunc(c.excluded, func(p period) bool { return p.contains(now.at) }) {
		return hold("parallelism %d is needed, but now is an excluded period: %s", v.step[0].To, v.reason)
	}
	return v
}

func (p *policy) judge(now time.Time, s summary, c settings, last step) (v verdict) {
	// The upper limit only stops growth. A vertex above it may need its subtasks, and shrinks when its load allows.
	for _, g := range s.groups {
		if g.fixed == "" && g.wanted < g.least {
			v.change(g, g.least, "the parallelism must be from %d to %d", g.least, g.most)
		}
	}
	if len(v.step) > 0 {
		return v
	}
	bottleneck := s.bottleneck()
	if bottleneck.fetches {
		p.fetching, p.fetchedAt = bottleneck, now
	}
	switch {
	case bottleneck.busy*s.demand(c.high, c.catchUp) > 1:
		p.low = nil
		return p.overloaded(now, s, c, last)
	case bottleneck.busy < saturated:
		return p.underused(now, s, c)
	}
	p.low = nil
	if s.backlog >= leastBacklog {
		return hold("%s while it works off a backlog of %.0f records", bottleneck.state(), s.backlog)
	}
	return hold("%s: it keeps up so far, but has little capacity left", bottleneck.state())
}

func (l load) state() string {
	return fmt.Sprintf("%s is busy %.0f %% of the time", l.name, 100*l.busy)
}

// underused decides for a job that has capacity left. Each group scales down when its own load has been low for long.
func (p *policy) underused(now time.Time, s summary, c settings) (v verdict) {
	measured := s
	s.vertices = slices.Clone(s.vertices)
	for i, l := range s.vertices {
		if then := p.fetching; l.name == then.name && then.rate > 0 && now.Sub(p.fetchedAt) < retryAfter {
			s.vertices[i].busy = max(l.busy, l.rate*l.share(l.parallelism)/(then.rate*then.share(then.parallelism)))
		}
	}
	waits, earlier := hold("the parallelism fits: %s", measured.bottleneck().state()), p.low
	p.low = map[string]lull{}
	for i, g := range s.groups {
		lowest := g.parallelism - int(float64(g.parallelism)*c.downFactor) // Rounding must not exceed the limit of a step.
		needed := max(s.fit(i, s.demand(c.target, c.catchUp), g.parallelism), g.least, lowest)
		if g.fixed != "" || needed >= g.parallelism || s.busiest(i).busy*s.demand(c.low, c.catchUp) > 1 {
			continue
		}
		l, known := earlier[g.id]
		if !known {
			l.since = now
		}
		l.peak = max(l.peak, needed)
		p.low[g.id] = l
		state := measured.busiest(i).state()
		if wait := c.downInterval - now.Sub(l.since); wait > 0 {
			waits = hold("%s, so it scales down in %s if that lasts", state, wait.Round(time.Second))
		} else {
			v.change(g, l.peak, "%s", state)
		}
	}
	if len(v.step) == 0 {
		return waits
	}
	return v
}

// undo takes back the latest step if it went up and did not help. A job that lacks slots has not had its chance.
func undo(now time.Time, s summary, c settings, last step) (v verdict) {
	d := last.first()
	if !s.runs(d) || d.To <= d.From || c.effective == 0 || now.Sub(time.UnixMilli(d.Time)) >= c.trial() ||
		slices.ContainsFunc(s.groups, func(g group) bool { return g.parallelism < g.wanted }) {
		return v
	}
	gain, expected := s.capacity()/d.Capacity-1, float64(d.To)/float64(d.From)-1
	if gain >= c.effective*expected || d.From < s.groups[groupNamed(s.groups, d.Vertex)].least {
		return v
	}
	for _, part := range last {
		if i := groupNamed(s.groups, part.Vertex); s.runs(part) && part.From >= s.groups[i].least {
			v.change(s.groups[i], part.From, "parallelism %d changed the capacity by only %+.0f %%, so a hot key, an "+
				"external system or the machines limit %s", part.To, 100*gain, s.bottleneck().name)
			v.step[len(v.step)-1].Undoes = true
		}
	}
	return v
}

// runs reports whether a decision was applied, and still holds.
func (s summary) runs(d rest.ScalingDecision) bool {
	i := groupNamed(s.groups, d.Vertex)
	return i >= 0 && d.Outcome == rest.ScalingApplied && d.To == s.groups[i].parallelism
}

// overloaded decides for a job that does not keep up.
func (p *policy) overloaded(now time.Time, s summary, c settings, last step) (v verdict) {
	bottleneck := s.bottleneck()
	g := s.groups[bottleneck.group]
	if s.rate == 0 {
		return hold("%s is busy, but the job reads nothing: see explain", bottleneck.name)
	}
	if v = undo(now, s, c, last); len(v.step) > 0 {
		return v
	}
	for _, d := range last {
		if d.Undoes && d.Vertex == g.id && s.runs(d) && now.Sub(time.UnixMilli(d.Time)) < retryAfter &&
			s.capacity()/d.Capacity < capacityChange {
			return hold("%s is overloaded, but parallelism %d did not help", bottleneck.name, d.From)
		}
	}
	for _, l := range s.vertices {
		switch g := s.groups[l.group]; {
		case l.busy < min(saturated, bottleneck.busy):
		case l.hot:
			return hold("%s has a hot key, which more subtasks cannot share", l.name)
		case g.fixed != "":
			return hold("%s is overloaded, but %s", l.name, g.fixed)
		case l.splits && l.units <= l.parallelism:
			return hold("%s is overloaded, but has only %d splits", l.name, l.units)
		case g.parallelism < g.wanted:
			return hold("%s is overloaded, but the job has slots for only %d of its %d subtasks",
				l.name, g.parallelism, g.wanted)
		}
	}
	room := core.UpperMaxParallelism
	if since := now.Sub(time.UnixMilli(p.refused.Time)); p.refused.To > g.parallelism && since < retryAfter {
		if p.refused.To == g.parallelism+1 && since < c.trial() {
			return hold("%s is overloaded, but the rescale to %d failed: %s", bottleneck.name, p.refused.To, p.refused.Failure)
		}
		room = max((g.parallelism+p.refused.To)/2, g.parallelism+1) // there may be slots for a smaller step
	}
	return p.scaleUp(s, c, room)
}

// scaleUp gives the busiest group up to room subtasks, and so those that could not keep up with it then.
func (p *policy) scaleUp(s summary, c settings, room int) (v verdict) {
	limit := func(g group) int {
		return min(g.most, room, max(int(float64(g.parallelism)*(1+c.upFactor)), g.parallelism+1))
	}
	// The load may have risen within the window, so its last quarter counts too.
	recent := summarize(p.samples[(len(p.samples)-2)*3/4:])
	bottleneck := s.bottleneck()
	busiest := bottleneck.group
	g := s.groups[busiest]
	to := max(s.fit(busiest, s.demand(c.target, c.catchUp), limit(g)),
		recent.fit(busiest, recent.demand(c.target, c.catchUp), limit(g)))
	if to <= g.parallelism {
		return hold("%s is overloaded, but no parallelism up to the limit of %d relieves it", bottleneck.name, limit(g))
	}
	v.change(g, to, "%s; %.0f records/s arrive, %.0f are read, and the backlog is %.0f",
		bottleneck.state(), max(s.arrival, recent.arrival), s.rate, s.backlog)
	demand := func(utilization float64) float64 {
		return min(s.demand(utilization, c.catchUp), s.speedup(busiest, to)/utilization)
	}
	for i, other := range s.groups {
		l := s.busiest(i)
		if i == busiest || other.fixed != "" || l.hot || l.busy*demand(c.high) <= 1 {
			continue
		}
		if needed := s.fit(i, demand(c.target), limit(other)); needed > other.wanted {
			v.change(other, needed, "%s, and has to keep up with %s", l.state(), bottleneck.name)
		}
	}
	return v
}
