package cep_test

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

func (c script) has(f func(s step, rest []step) bool) bool {
	for i, s := range c.steps {
		if f(s, c.steps[i+1:]) {
			return true
		}
	}
	return false
}

func takes(s step) bool { return !s.negated() }

func forbids(s step) bool { return s.kind == "notFollowedBy" }

func required(s step) bool { return !s.negated() && !s.optional }

// differences are the kinds of patterns whose results differ from Flink's on purpose. docs/patterns.md lists them.
var differences = []struct {
	name string
	in   func(s step, rest []step) bool
}{
	{"greedy at the end", func(s step, rest []step) bool { return s.greedy && !slices.ContainsFunc(rest, takes) }},
	{"greedy step that can take no more", func(s step, rest []step) bool {
		return s.greedy && (s.most > 0 || s.inner == "next" || s.until != "" || s.optional || rest[0].kind == "notNext")
	}},
	{"NotFollowedBy at the end, beside a repeated or negated step", func(s step, rest []step) bool {
		return (s.negated() || s.most != s.least) && len(rest) > 0 && !slices.ContainsFunc(rest, takes) &&
			(forbids(s) || slices.ContainsFunc(rest, forbids))
	}},
	{"NotNext before optional steps", func(s step, rest []step) bool {
		return s.kind == "notNext" && len(rest) > 0 && !slices.ContainsFunc(rest, required)
	}},
	{"range beside NotFollowedBy", func(s step, rest []step) bool {
		return len(rest) > 0 && (s.most > s.least && rest[0].kind == "notFollowedBy" ||
			s.kind == "notFollowedBy" && rest[0].most > rest[0].least)
	}},
}

func TestResultsEqualThoseOfFlink(t *testing.T) {
	text, err := os.ReadFile("testdata/flink.txt")
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		parts := strings.Split(line, "|")
		c, events := parse(parts[0]), parseEvents("", parts[1])
		d := drive(t, c)
		d.must(d.start(heap, nil)).send(events...)
		got := d.finish()
		want, tied := c.expected(events)
		if !slices.Equal(got, want) {
			t.Errorf("%s\ngot %v, but the oracle has %v", line, got, want)
		}
		// Flink repeats a timeout for each way in which the match could have continued, and knows no end of the input.
		flink := slices.CompactFunc(strings.Fields(parts[2]), func(a, b string) bool { return a == b && a[0] == '!' })
		got = slices.DeleteFunc(got, func(r string) bool { return strings.HasSuffix(r, "@end") })
		kind := ""
		for _, difference := range differences {
			if kind == "" && c.has(difference.in) {
				kind = difference.name
			}
		}
		switch {
		case slices.Equal(got, flink):
			kind = "equal"
		case kind == "" && tied:
			kind = "tie in a skip strategy"
		case kind == "":
			t.Errorf("%s\ngot %v", line, got)
		}
		counts[kind]++
		if len(c.steps) == 1 && kind == "greedy at the end" {
			plain, tied := parse(strings.Replace(parts[0], " greedy", "", 1)).expected(events)
			if !tied && !slices.Equal(plain, flink) {
				t.Errorf("%s\nFlink does not just ignore Greedy, which would give %v", line, plain)
			}
		}
	}
	want := map[string]int{"equal": 951, "tie in a skip strategy": 2}
	for i, count := range []int{55, 10, 25, 5, 2} {
		want[differences[i].name] = count
	}
	if !maps.Equal(counts, want) {
		t.Errorf("got %v, want %v", counts, want)
	}
}
