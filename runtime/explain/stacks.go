package explain

import (
	"cmp"
	"slices"
	"strings"
)

// activity classifies a profile sample of a task.
type activity int

const (
	inactive     activity = iota // idle or backpressured
	computing                    // running user code
	lockWait                     // waiting for a lock
	userWait                     // blocked in user code on anything but a lock
	asyncWait                    // waiting for asynchronous calls
	gcAssist                     // assisting the garbage collector
	snapshotting                 // writing state for a checkpoint
	transporting                 // moving records between tasks
	activities
)

// timeBreakdown sums the profile samples of a vertex, in microseconds.
type timeBreakdown struct {
	total     int64 // excludes idle and backpressured time
	by        [activities]int64
	functions map[activity]map[string]int64 // time by activity and user function
	sinks     int64                         // time in the user functions of sinks
	wait      map[string]int64              // waiting time by the call that blocked
}

func tally(samples []Sample) *timeBreakdown {
	s := &timeBreakdown{functions: map[activity]map[string]int64{}, wait: map[string]int64{}}
	for i := range samples {
		a, f := classify(&samples[i])
		if a == inactive {
			continue
		}
		n := samples[i].Micros
		s.total += n
		s.by[a] += n
		if f.name != "" {
			if s.functions[a] == nil {
				s.functions[a] = map[string]int64{}
			}
			s.functions[a][f.name] += n
			if f.sink {
				s.sinks += n
			}
		}
		if a == userWait {
			s.wait[f.calls] += n
		}
	}
	return s
}

// share returns the fraction of the total time that was spent in the given activities.
func (s *timeBreakdown) share(a ...activity) float64 {
	if s.total == 0 {
		return 0
	}
	var sum int64
	for _, a := range a {
		sum += s.by[a]
	}
	return float64(sum) / float64(s.total)
}

// topName returns the key with the largest value, or "" for an empty map.
func topName(m map[string]int64) string {
	best := ""
	for name, n := range m {
		if best == "" || cmp.Or(cmp.Compare(n, m[best]), cmp.Compare(best, name)) > 0 {
			best = name
		}
	}
	return best
}

// function is the user function in a sampled stack.
type function struct {
	name  string
	calls string // the function that it was calling
	sink  bool   // a sink operator called it
}

// classify derives a task's activity from its stack. Goroutines that the task has started count as idle.
func classify(s *Sample) (activity, function) {
	has := func(part ...string) bool {
		return slices.ContainsFunc(s.Stack, func(f string) bool {
			return slices.ContainsFunc(part, func(p string) bool { return strings.Contains(f, p) })
		})
	}
	f := functionOf(s.Stack)
	switch {
	case !has("runtime/task.(*Task).run"):
		return inactive, function{}
	case has("runtime/task.(*Task).yield"):
		return asyncWait, f
	case has("runtime/task.(*Task).idle", "runtime/task.(*Task).waitForCapacity", "runtime/network.(*Outlet).Wait"),
		has("runtime/task.(*Task).room"): // the name of waitForCapacity in the workers of earlier releases
		return inactive, function{}
	case has("runtime.gcAssistAlloc", "runtime.gcStart"):
		return gcAssist, f
	case has("runtime/task.(*snapshots).", "runtime/task.(*Task).snapshot", "/graph/snapshot.", "/runtime/checkpoint/"),
		has("runtime/task.(*Task).capturing"): // in the workers of earlier releases
		if f.sink && f.name != "" && s.Waiting { // A sink flushes for the checkpoint, which writes no state.
			return userWait, f
		}
		return snapshotting, f
	case has("sync.(*Mutex).Lock", "sync.(*RWMutex).", "sync.(*Mutex).lockSlow"):
		return lockWait, f
	case f.name == "":
		return transporting, f
	case s.Waiting:
		return userWait, f
	default:
		return computing, f
	}
}

// functionOf finds the user function that the innermost operator called. A function that emits a record is thus not
// blamed for the time spent in chained downstream operators.
func functionOf(stack []string) (f function) {
	connector := "" // It stands for a built-in sink that calls no user code.
	for i, name := range slices.Backward(stack) {
		switch {
		case strings.HasPrefix(name, project+"internal/connector/"):
			connector = shortName(name)
		case isUserCode(name):
			if f.calls == "" && i+1 < len(stack) {
				if f.calls = shortName(stack[i+1]); strings.HasPrefix(f.calls, "runtime.chan") || f.calls == "runtime.selectgo" {
					f.calls = "a channel"
				}
			}
			f.name = shortName(name)
		case slices.ContainsFunc(operatorFrames, func(part string) bool { return strings.Contains(name, part) }):
			f.sink = strings.Contains(name, "sinkOperator") || strings.Contains(name, "typedSink[") ||
				strings.Contains(name, "operators.(*Resolved).")
			if f.sink {
				f.name = cmp.Or(f.name, connector)
			}
			return f
		}
	}
	return f
}

// operatorFrames identify the engine's functions that call user code.
var operatorFrames = []string{
	"/internal/engine/operators.", "/internal/engine/windowing.", "/internal/engine/sources.", "/graph/operator.",
	"/runtime/task.",
	// Binaries of older releases:
	"Operator[", "/internal/operators.", "/internal/windowing.", "/internal/sources.",
}

const project = "github.com/flink-go/flink-go/"

// isUserCode reports whether a function belongs to the job, its libraries or a connector. Import paths of the standard
// library are recognized by having no dot in their first element.
func isUserCode(name string) bool {
	if inner, ok := strings.CutPrefix(name, project); ok {
		part, _, _ := strings.Cut(inner, "/")
		return part == "connectors" || part == "examples" || part == "test"
	}
	first, _, deeper := strings.Cut(name, "/")
	if !deeper {
		return strings.HasPrefix(name, "main.")
	}
	return strings.Contains(first, ".")
}

// shortName strips the package's directory and the line number from a function name.
func shortName(name string) string {
	if i := strings.LastIndexByte(name, ':'); i > 0 {
		name = name[:i]
	}
	end := strings.IndexByte(name, '[') // ignore slashes in type arguments
	if end < 0 {
		end = len(name)
	}
	return name[strings.LastIndexByte(name[:end], '/')+1:]
}
