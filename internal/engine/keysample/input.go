package keysample

import (
	"encoding/json"
	"strings"
)

const inputPrefix = "\ninput1:"

// Input describes how an operator gets its records and their event time.
type Input struct {
	Timed      bool    `json:"timed,omitempty"`      // it generates watermarks
	Timestamps *Sample `json:"timestamps,omitempty"` // nil if they come from the source
	// Bounded is a digest of the name of a source that discovers its splits once.
	Bounded string `json:"bounded,omitempty"`
	Watches bool   `json:"watches,omitempty"` // the source lists its splits again and again
}

// Trait returns the last part of graph.Origin.Traits, for an operator without keys.
func (in Input) Trait() string {
	text, _ := json.Marshal(in) // It has only strings and booleans.
	return Trait(nil) + inputPrefix + string(text)
}

// parseLast returns the last of the traits if it has the prefix, and otherwise the zero value.
func parseLast[T any](traits, prefix string) (trait T) {
	_, text, _ := strings.Cut(traits, prefix)
	if json.Unmarshal([]byte(text), &trait) != nil {
		return *new(T)
	}
	return trait
}

// CompareInputs is like Compare for the Input of two versions. It reports only evidence of an edit.
func CompareInputs(wasTraits, nowTraits string) Finding {
	was, now := parseLast[Input](wasTraits, inputPrefix), parseLast[Input](nowTraits, inputPrefix)
	const remedy = "give the source another UID, and only input that it has not read"
	times := compareTimestamps(was, now)
	switch {
	case was.Bounded != "" && now.Watches:
		return difference("its state is that of a bounded source, so it would end without watching its input: " + remedy)
	case was.Watches && now.Bounded != "":
		return difference("its state is that of a source that watches its input: keep watching, or " + remedy)
	case times.Edited:
		times.Text = "its timestamp function " + times.Text + ": the stored watermark, windows and timers keep the old " +
			"event time, so records with another one may be dropped as late, or end windows early"
		return times
	case was.Bounded != "" && now.Bounded != "" && was.Bounded != now.Bounded:
		return doubt(true, "it names other input, but reads only what it has found at its first start: "+remedy)
	}
	return Finding{}
}

func compareTimestamps(was, now Input) Finding {
	switch {
	case !was.Timed || !now.Timed || was.Timestamps == nil && now.Timestamps == nil:
		return Finding{}
	case was.Timestamps == nil || now.Timestamps == nil:
		return doubt(true, "was added or removed")
	}
	return compare(was.Timestamps, now.Timestamps, "times")
}
