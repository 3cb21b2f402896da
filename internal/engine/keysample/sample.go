// Package keysample records what a key or timestamp function gives for made-up records, so that two versions of a
// program can be compared. Its functions keep no state, and may be called from any goroutine.
package keysample

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Sample describes a key function. Checkpoints store it, so other made-up values need another traitPrefix.
type Sample struct {
	Code   string   `json:"code"`   // a digest, which can be compared only if Layout is equal
	Layout string   `json:"layout"` // a digest of the compiler and of the record's fields
	Fields []string `json:"fields"` // digests of the paths of all fields
	Reads  []string `json:"reads"`  // the paths of those on which the key depends, sorted
	Kinds  []string `json:"kinds"`  // their kinds, sorted
	// Keys has a digest for each record, or "" if it made the function panic. The fields that are read get their values
	// first in the order of their names, and then in that of their places. So a rename or a move keeps one of the two.
	// Both are nil if the function cannot be tried.
	Keys [2][]string `json:"keys"`
	// UsesVariables says that the same code may give other keys, for records unlike the made-up ones.
	UsesVariables bool `json:"variables,omitempty"`
}

const traitPrefix = "keys1:"

// Trait returns the samples of an operator's inputs as the last part of graph.Origin.Traits.
func Trait(samples []Sample) string {
	text, _ := json.Marshal(samples) // It has only strings.
	return traitPrefix + string(text)
}

// Cut divides the traits of an operator into the result of Trait and the others.
func Cut(traits string) (others, keys string) {
	others, _, _ = strings.Cut(traits, traitPrefix)
	return others, traits[len(others):]
}

func parse(traits string) (samples []Sample) {
	_, text, _ := strings.Cut(traits, traitPrefix)
	text, _, _ = strings.Cut(text, "\n") // Other traits follow on their own lines.
	if json.Unmarshal([]byte(text), &samples) != nil {
		return nil
	}
	return samples
}

// Finding is what the comparison of two versions has to tell. It is zero if they seem to have the same keys.
type Finding struct {
	Text    string
	Differs bool // there is evidence of other keys
	Edited  bool // there is evidence of some change, or an unchanged program may differ
}

// Compare judges the key functions in the traits of two versions of an operator.
func Compare(wasTraits, nowTraits string) Finding {
	f := compareKeys(parse(wasTraits), parse(nowTraits))
	if f.Differs {
		f.Text = "its key function " + f.Text +
			", so records with a new key start without state, and the old state stays under its old keys"
	} else if f.Text != "" {
		f.Text = "its key function " + f.Text + ". A record whose key has changed does not find its state, and " +
			"flink-go cannot rule that out: if any key may differ, keep the old function or roll the upgrade back"
	}
	return f
}

func compareKeys(was, now []Sample) (found Finding) {
	if len(was) != len(now) {
		return doubt(false, "cannot be compared, because one version has no record of it")
	}
	for i := range was {
		f := compare(&was[i], &now[i], "keys")
		if f.Differs {
			return f
		} else if !found.Edited {
			found = cmp.Or(f, found)
		}
	}
	return found
}

func compare(was, now *Sample, results string) Finding {
	edited, sameFields := was.Layout == now.Layout && was.Code != now.Code, slices.Equal(was.Reads, now.Reads)
	reads := fmt.Sprintf("depends on %s instead of %s", now.fieldsRead(), was.fieldsRead())
	otherKeys := differ(was.Keys[0], now.Keys[0]) && (sameFields || differ(was.Keys[1], now.Keys[1]))
	switch {
	case was.Keys[0] == nil || now.Keys[0] == nil:
		return doubt(edited, "cannot be compared, because it cannot be tried on made-up records")
	case was.readsWhatIsIgnoredBy(now), now.readsWhatIsIgnoredBy(was), otherKeys && was.readsMoreOrLess(now):
		return difference(reads)
	case otherKeys && slices.Equal(was.Kinds, now.Kinds) && sameFields:
		return difference("gives other " + results + " for the same records")
	case !sameFields:
		return doubt(true, reads)
	case otherKeys:
		return doubt(true, "reads fields of other types")
	case edited:
		return doubt(true, "has changed, though it gives the same "+results+" for some made-up records")
	case now.UsesVariables:
		return doubt(true, "uses variables, whose values cannot be compared")
	}
	return Finding{}
}

// fieldsRead allows for a key that is the length of a field, which all variants of that field have in common.
func (s *Sample) fieldsRead() string {
	return cmp.Or(strings.Join(s.Reads, ", "), "a length or a constant")
}

func (s *Sample) readsWhatIsIgnoredBy(other *Sample) bool {
	return slices.ContainsFunc(s.Reads, func(path string) bool {
		return !slices.Contains(other.Reads, path) && slices.Contains(other.Fields, digest(path))
	})
}

// readsMoreOrLess reports whether one of two functions reads all fields of the other, and further ones.
func (s *Sample) readsMoreOrLess(other *Sample) bool {
	both := slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Reads, other.Reads))))
	return len(s.Reads) != len(other.Reads) && len(both) == max(len(s.Reads), len(other.Reads))
}

// differ reports whether a record has a key in both lists, and not the same.
func differ(a, b []string) bool {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] && a[i] != "" && b[i] != "" {
			return true
		}
	}
	return false
}

func difference(what string) Finding { return Finding{Differs: true, Edited: true, Text: what} }

func doubt(edited bool, what string) Finding { return Finding{Edited: edited, Text: what} }
