package netty

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/stream"
)

// Option changes a Sink or a Source; each says for which it is.
type Option func(*options)

type options struct {
	delivery Delivery
	handler  NewRegisterServerHandler // nil: that of the cluster
	set      []setOption

	// Of a source:
	name    string
	start   start
	missing Missing // "": as the configuration says

	// Of both:
	onSlow Slow

	// Of a sink:
	waitFor   int
	keepBytes int64
	keepFor   time.Duration
}

// side is the end of a pipeline that an option is for.
type side string

const (
	forSink   side = "sink"
	forSource side = "source"
	forBoth   side = ""
)

type setOption struct {
	name string
	side side
}

func option(name string, s side, set func(*options)) Option {
	return func(o *options) {
		o.set = append(o.set, setOption{name, s})
		set(o)
	}
}

func newOptions(opts []Option) *options {
	o := &options{onSlow: Block}
	for _, set := range opts {
		set(o)
	}
	return o
}

// Slow says what happens when subscribers read more slowly than the publisher writes.
type Slow string

// What may happen.
const (
	// Block makes the publisher wait for subscribers that are connected, as operators of one job wait for each other. What is
	// kept for one that is away goes to disk; the publisher waits when that is full, too.
	Block Slow = "block"
	// Spill lets the publisher go on while there is room on disk.
	Spill Slow = "spill"
	// Drop gives up the subscriber that is furthest behind. It finds that records are missing when it goes on.
	Drop Slow = "drop"
)

// Missing says what a source does when records that it has yet to read are not kept any more: it was dropped, or away for too long.
type Missing string

// What it may do.
const (
	// FailOnMissing fails the job with an error that names the missing records.
	FailOnMissing Missing = "error"
	// SkipToEarliest goes on with the oldest record that is kept. What is missing is logged and counted.
	SkipToEarliest Missing = "earliest"
	// SkipToLatest goes on with what comes next. What is missing is logged and counted.
	SkipToLatest Missing = "latest"
)

func (m Missing) fault() string {
	if m == FailOnMissing || m == SkipToEarliest || m == SkipToLatest {
		return ""
	}
	return fmt.Sprintf("%q: want %s, %s or %s", string(m), FailOnMissing, SkipToEarliest, SkipToLatest)
}

// As names a source as a subscriber. Each job needs its own name; without one it is made of the names of job and operator. Source.
func As(name string) Option { return option("As", forSource, func(o *options) { o.name = name }) }

// Deliver sets what becomes of records when something fails. For a source it is what it gets: AtLeastOnce without the option, AtMostOnce in a job
// that takes no checkpoints. For a sink it is the strongest that it offers: ExactlyOnce without the option, AtMostOnce in such a job.
func Deliver(d Delivery) Option {
	return option("Deliver", forBoth, func(o *options) { o.delivery = d })
}

// Earliest makes a source that has no position yet begin with the oldest record that the publisher keeps, and not with the next one. Source.
func Earliest() Option {
	return option("Earliest", forSource, func(o *options) { o.start.Earliest = true })
}

// FromCheckpoint makes a source that has no position yet begin with what the publisher sent after one of its checkpoints. Source.
func FromCheckpoint(id int64) Option {
	return option("FromCheckpoint", forSource, func(o *options) { o.start.Checkpoint = id })
}

// OnMissing says what happens when records that the source has yet to read are not kept any more. Without the option the configuration does, by
// nettyconnector.subscriber.on-missing, and it is FailOnMissing unless set there. A source that reads at most once always goes on. Source.
func OnMissing(m Missing) Option {
	return option("OnMissing", forSource, func(o *options) { o.missing = m })
}

// WaitFor makes the publisher wait before its first record until so many subscribers have connected. One that has
// disconnected since still counts, unless it reads AtMostOnce. Sink.
func WaitFor(subscribers int) Option {
	return option("WaitFor", forSink, func(o *options) { o.waitFor = subscribers })
}

// OnSlow says what happens when subscribers are too far behind: Block without the option. A source may say that less will do for itself than the
// sink does: a publisher that blocks for others waits for none that says Spill, and gives up one that says Drop before it waits at all.
func OnSlow(s Slow) Option { return option("OnSlow", forBoth, func(o *options) { o.onSlow = s }) }

// Keep keeps what all subscribers have read, for later ones that begin earlier: at most so many bytes in each subtask, and not for longer than
// age, unless that is 0. It is kept by the task: what a failure takes with it is not there any more. Sink.
func Keep(bytes int64, age time.Duration) Option {
	return option("Keep", forSink, func(o *options) { o.keepBytes, o.keepFor = bytes, age })
}

// Register chooses where jobs find each other, in place of the registry of the cluster. Both ends need the same.
func Register(handler NewRegisterServerHandler) Option {
	return option("Register", forBoth, func(o *options) { o.handler = handler })
}

func (o *options) register(ctx *stream.RuntimeContext) RegisterServerHandler {
	if o.handler == nil {
		return RaftRegisterServerHandler(ctx)
	}
	return o.handler(ctx)
}

// claimPrefix is equal for the sinks that register their topics in the same way.
func (o *options) claimPrefix() string { return fmt.Sprintf("netty/%p/", o.handler) }

func (o *options) describe(name, topic string) stream.SinkInfo {
	return stream.SinkInfo{Name: name, Faults: o.faults(topic, forSink), Claim: o.claimPrefix() + topic}
}

// otherTopics are those that the job's other sinks publish in the same registry.
func (o *options) otherTopics(ctx *stream.RuntimeContext, own string) (topics []string) {
	for _, claim := range ctx.SinkClaims() {
		if topic, ok := strings.CutPrefix(claim, o.claimPrefix()); ok && topic != own {
			topics = append(topics, topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// faults are what is wrong with a topic and the options of one end.
func (o *options) faults(topic string, at side) []string {
	var all []string
	if err := CheckTopicName(topic); err != nil {
		all = append(all, err.Error())
	}
	for _, s := range o.set {
		if s.side != forBoth && s.side != at {
			all = append(all, fmt.Sprintf("option netty.%s is for a %s, not for a %s", s.name, s.side, at))
		}
	}
	if o.delivery != "" {
		if f := o.delivery.fault(); f != "" {
			all = append(all, f)
		}
	}
	if o.missing != "" {
		if f := o.missing.fault(); f != "" {
			all = append(all, "OnMissing: "+f)
		}
	}
	switch {
	case o.waitFor < 0:
		all = append(all, fmt.Sprintf("WaitFor(%d): want a number of subscribers", o.waitFor))
	case o.onSlow != Block && o.onSlow != Spill && o.onSlow != Drop:
		all = append(all, fmt.Sprintf("OnSlow(%q): want %s, %s or %s", string(o.onSlow), Block, Spill, Drop))
	case o.keepBytes < 0 || o.keepFor < 0:
		all = append(all, fmt.Sprintf("Keep(%d, %s): want at least 0", o.keepBytes, o.keepFor))
	case o.start.Earliest && o.start.Checkpoint != 0:
		all = append(all, "Earliest and FromCheckpoint exclude each other")
	}
	return all
}
