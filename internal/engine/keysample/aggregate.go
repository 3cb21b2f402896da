package keysample

import (
	"encoding/json"
	"fmt"
	"strings"
)

const aggregatePrefix = "\naggregate1:"

// Aggregate describes a built-in aggregate. The type of its state does not tell a sum from a count, or a minimum from
// a maximum.
type Aggregate struct {
	Verb  string  `json:"verb"`
	Value *Sample `json:"value,omitempty"` // of the function that gives what is added or compared
}

// Trait returns what follows the Trait of the operator's keys.
func (a Aggregate) Trait() string {
	text, _ := json.Marshal(a) // It has only strings.
	return aggregatePrefix + string(text)
}

// CompareAggregates is like CompareInputs for the Aggregate of two versions.
func CompareAggregates(wasTraits, nowTraits string) Finding {
	was, now := parseLast[Aggregate](wasTraits, aggregatePrefix), parseLast[Aggregate](nowTraits, aggregatePrefix)
	const remedy = "to start anew, give it another UID and allow state that is not restored"
	switch {
	case was.Verb == "" || !strings.Contains(nowTraits, traitPrefix):
	case now.Verb == "":
		return doubt(true, fmt.Sprintf("it continues from what %s has stored; %s", was.Verb, remedy))
	case was.Verb != now.Verb:
		return difference(fmt.Sprintf("%s would continue from what %s has stored; %s", now.Verb, was.Verb, remedy))
	case was.Value != nil && now.Value != nil:
		values := compare(was.Value, now.Value, "values")
		if values.Differs { // That may be a correction which is meant only for later records.
			return doubt(true, "its function "+values.Text+", so its results would mix old and new values; "+remedy)
		}
	}
	return Finding{}
}
