package netty

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/contract"
)

// Option configures a Sink or a Source. The documentation of each option says which of them it applies to.
type Option func(*options)

type options struct {
	delivery Delivery
	handler  NewRegisterServerHandler // nil means the cluster's registry
	set      []setOption

	// Source options.
	name    string
	start   start
	missing Missing      // empty means the configured default
	pins    bool         // see hello.Pins
	epochs  epochDecoder // nil unless it is an input of a materialized table
	strict  bool         // see RequireFields

	reading *contract.Reading // of a source; nil if it is unknown

	// Options of both ends.
	onSlow Slow

	// Sink options.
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

// Slow is the policy for subscribers that read more slowly than the publisher writes.
type Slow string

// The policies for slow subscribers.
const (
	// Block backpressures the publisher when a connected subscriber lags. Records for a disconnected subscriber spill
	// to disk, and the publisher waits when the disk buffer is full too.
	Block Slow = "block"
	// Spill lets the publisher continue until the disk buffer is full.
	Spill Slow = "spill"
	// Drop drops the slowest subscriber when the buffer is full. On reconnecting, it finds records missing.
	Drop Slow = "drop"
)

// Missing is a source's policy for unread records that the publisher no longer retains, because the subscriber was
// dropped or disconnected for too long.
type Missing string

// The policies for missing records.
const (
	// FailOnMissing fails the job with an error that names the missing records.
	FailOnMissing Missing = "error"
	// SkipToEarliest resumes at the oldest retained record. The gap is logged and counted.
	SkipToEarliest Missing = "earliest"
	// SkipToLatest resumes at the next published record. The gap is logged and counted.
	SkipToLatest Missing = "latest"
)

func (m Missing) fault() string {
	if m == FailOnMissing || m == SkipToEarliest || m == SkipToLatest {
		return ""
	}
	return fmt.Sprintf("%q: want %s, %s or %s", string(m), FailOnMissing, SkipToEarliest, SkipToLatest)
}

// As sets a source's subscriber name, which no other job may use. The default combines the job and operator names.
func As(name string) Option { return option("As", forSource, func(o *options) { o.name = name }) }

// Deliver sets the guarantee that a source gets (default AtLeastOnce), or the strongest one that a sink offers (default
// ExactlyOnce). In a job without checkpoints, both default to AtMostOnce.
func Deliver(d Delivery) Option {
	return option("Deliver", forBoth, func(o *options) { o.delivery = d })
}

// Earliest makes a source without a restored position start at the oldest retained record instead of the next one.
func Earliest() Option {
	return option("Earliest", forSource, func(o *options) { o.start.Earliest = true })
}

// FromCheckpoint makes a source without a restored position start after the given checkpoint of the publisher.
func FromCheckpoint(id int64) Option {
	return option("FromCheckpoint", forSource, func(o *options) { o.start.Checkpoint = id })
}

// OnMissing sets a source's policy for unread records that are no longer retained. It overrides
// nettyconnector.subscriber.on-missing, which defaults to FailOnMissing. An AtMostOnce source always skips the gap.
func OnMissing(m Missing) Option {
	return option("OnMissing", forSource, func(o *options) { o.missing = m })
}

// RequireFields makes a source fail if the topic's records lack a field of its type. By default the field is zero, and
// the job has a warning.
func RequireFields() Option {
	return option("RequireFields", forSource, func(o *options) { o.strict = true })
}

// WaitFor makes a sink wait for this many subscribers before it sends its first record. A subscriber that has
// disconnected again still counts, unless it reads AtMostOnce.
func WaitFor(subscribers int) Option {
	return option("WaitFor", forSink, func(o *options) { o.waitFor = subscribers })
}

// OnSlow sets a sink's policy for slow subscribers; the default is Block. A source may choose a weaker policy for its
// own subscription: with Spill it may lag up to the buffer limit, and with Drop it is dropped at that limit.
func OnSlow(s Slow) Option { return option("OnSlow", forBoth, func(o *options) { o.onSlow = s }) }

// Keep makes a sink retain consumed records for later subscribers: up to bytes per subtask, and for at most age unless
// that is 0. These records are not checkpointed, so a failover loses them.
func Keep(bytes int64, age time.Duration) Option {
	return option("Keep", forSink, func(o *options) { o.keepBytes, o.keepFor = bytes, age })
}

// Register replaces the cluster's registry as the place where jobs find each other. Both ends must use the same one.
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

func (o *options) describe(name, topic string, schema []byte) stream.SinkInfo {
	return stream.SinkInfo{
		Name: name, Faults: o.faults(topic, forSink), Claim: o.claimPrefix() + topic, NeedsAllTasks: true,
		TopicUse: &graph.TopicUse{Topic: topic, Type: schema, CustomRegistry: o.handler != nil},
	}
}

// otherTopics returns the topics that the job's other sinks publish in the same registry.
func (o *options) otherTopics(ctx *stream.RuntimeContext, own string) (topics []string) {
	for _, claim := range ctx.SinkClaims() {
		if topic, ok := strings.CutPrefix(claim, o.claimPrefix()); ok && topic != own {
			topics = append(topics, topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// faults returns the validation errors of the topic name and the options for one end of a pipeline.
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
