package contract

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// entryPrefix ends with a no-break space, which the name of a topic cannot have.
const entryPrefix = "contract\u00a0"

// EntryOf returns the name of the registry entry that has a topic's Contract. It is a sibling of the topic's own.
func EntryOf(topic string) string { return entryPrefix + topic }

// TopicOf is the inverse of EntryOf. For any other entry it returns that name and false.
func TopicOf(entry string) (topic string, ok bool) { return strings.CutPrefix(entry, entryPrefix) }

// Contract is the type of a topic with its subscribers. It outlives the publisher, and is a stored format.
type Contract struct {
	Publisher   core.JobID      `json:"publisher"`
	Type        json.RawMessage `json:"type"` // nil if it is unknown
	Subscribers []Subscriber    `json:"subscribers"`
	// Stops are set once the publisher has stopped, for the subscribers that were disconnected then.
	Stops []topicwire.Stop `json:"stops,omitempty"`
}

// Subscriber is a source of another job.
type Subscriber struct {
	Name    string     `json:"name"`
	Job     core.JobID `json:"job"`
	JobName string     `json:"job-name"`
	Reading *Reading   `json:"reading,omitempty"` // nil if it is unknown, as for a program of an earlier release
	Away    bool       `json:"away,omitempty"`    // it is not connected, or its job has ended
	Remote  bool       `json:"remote,omitempty"`  // it does not run on the cluster that has the registry
}

func (s *Subscriber) String() string {
	state := ""
	if s.Away {
		state = ", not connected"
	}
	return fmt.Sprintf("subscriber %q (job %q, %s%s)", s.Name, s.JobName, s.Job, state)
}

// maxEntry is the size up to which every registry stores an entry.
const maxEntry = 256 << 10

// Encode returns the registry entry. If that would be too large, the last subscribers have no Reading in it.
func (c Contract) Encode() ([]byte, error) {
	c.Subscribers = slices.Clone(c.Subscribers)
	for known := len(c.Subscribers); ; {
		value, err := json.Marshal(c)
		if err != nil || len(value) <= maxEntry || known == 0 {
			return value, err
		}
		known = known * 3 / 4
		for i := known; i < len(c.Subscribers); i++ {
			c.Subscribers[i].Reading = nil
		}
	}
}

// Findings are the sentences about a job's topics.
type Findings struct {
	Breaks   []Break
	Warnings []string
}

// Break is a reason for which a job needs consent.
type Break struct{ Text, Remedy string }

// Outcome returns what to tell the user, and why the job must not start. With consent, the breaks are warnings.
func (f *Findings) Outcome(consent bool) (warnings []string, refusal error) {
	warnings = slices.Clone(f.Warnings)
	for _, b := range f.Breaks {
		if consent {
			warnings = append(warnings, b.Text)
		} else {
			refusal = errors.Join(refusal, fmt.Errorf("%s. %s", b.Text, b.Remedy))
		}
	}
	return warnings, refusal
}

const howToConsent = "accept that with --allowNonRestoredState (execution.state-recovery.ignore-unclaimed-state)"

// Publish adds what it means for the subscribers if a job publishes the topic with another type. A job that restores
// no state keeps nothing for those that are away, so they do not hold it up.
func (f *Findings) Publish(topic string, c *Contract, next *Type, restores bool) {
	was, _ := ParseType(c.Type) // Without a type, no field is known to be taken away.
	for _, s := range c.Subscribers {
		seen, reading, effect := next, s.Reading, "would read zero values"
		switch {
		case reading != nil && reading.Temporary, reading == nil && was == nil:
			continue
		case next.isMaterialized() && (reading == nil || reading.Materialized): // The catalog judges those.
			continue
		case reading == nil:
			seen, reading = next.withoutFormerNames(), &Reading{Record: &was.withoutFormerNames().Schema}
			effect = "may read wrong values, since its fields are unknown"
		}
		_, all := Compare(seen, reading)
		if all.Fatal() && s.Reading != nil {
			effect = "would fail"
		}
		lost, wrong := takenAway(was, reading, all), displaced(was, next, reading)
		if len(wrong) > 0 && !all.Fatal() {
			effect = "would read wrong values"
		}
		lost, all = append(lost, wrong...), append(all, wrong...)
		switch {
		case len(lost) > 0 && (restores || !s.Away):
			text := fmt.Sprintf("topic %q: %s %s: %s", topic, &s, effect, lost)
			f.Breaks = append(f.Breaks, Break{text, s.remedy(next)})
		case len(all) > 0:
			f.Warnings = append(f.Warnings, fmt.Sprintf("topic %q: %s %s: %s", topic, &s, effect, all))
		}
	}
}

// takenAway returns the mismatches that a subscriber did not have with the earlier type.
func takenAway(was *Type, r *Reading, now Mismatches) Mismatches {
	if was == nil {
		return nil
	}
	_, before := Compare(was, r)
	return slices.DeleteFunc(slices.Clone(now), func(m Mismatch) bool {
		return slices.ContainsFunc(before, func(old Mismatch) bool {
			return (old.Fatal || !m.Fatal) && (m.Path == old.Path || strings.HasPrefix(m.Path, old.Path+"."))
		})
	})
}

const howToChange = "Publish the old field beside the new one until that subscriber no longer reads it"

func (s *Subscriber) remedy(next *Type) string {
	switch {
	case next.isMaterialized():
		return "Keep what it reads, change it first, or cancel it and remove it with flink-go topics forget"
	case s.Away:
		return howToChange + ", remove it with flink-go topics forget, or " + howToConsent
	}
	return howToChange + ", or " + howToConsent
}

// Subscribe adds what a source would lack in a topic. A publisher that does not run may come back with another type.
func (f *Findings) Subscribe(topic string, t *Type, r *Reading, publisherRuns bool) {
	_, all := Compare(t, r)
	switch {
	case len(all) == 0 || r.Temporary:
	case !all.Fatal():
		f.Warnings = append(f.Warnings, fmt.Sprintf("topic %q: this job would read zero values: %s", topic, all))
	case publisherRuns && !r.Materialized:
		f.Breaks = append(f.Breaks, Break{
			fmt.Sprintf("topic %q: this job would fail: %s", topic, all),
			"Correct that, or first let the publisher add a field for what this job needs",
		})
	default:
		f.Warnings = append(f.Warnings, fmt.Sprintf("topic %q: this job would fail: %s", topic, all))
	}
}
