package sql

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file generates patterns, and finds their matches by trying each way from each row.

type matchRow struct{ id, v, second int }

// labeled is the rows of a match so far, with their variables.
type labeled struct {
	rows      []matchRow
	variables []byte
}

// values returns a column of the rows of a variable.
func (l labeled) values(variable byte, column func(matchRow) int) (all []int) {
	for i, v := range l.variables {
		if v == variable {
			all = append(all, column(l.rows[i]))
		}
	}
	return all
}

func rowID(r matchRow) int { return r.id }

func rowValue(r matchRow) int { return r.v }

func sumOf(all []int) (sum int) {
	for _, v := range all {
		sum += v
	}
	return sum
}

// elementOr returns an element, which counts from the end if its index is negative.
func elementOr(all []int, i, otherwise int) int {
	if i < 0 {
		i += len(all)
	}
	if i < 0 || i >= len(all) {
		return otherwise
	}
	return all[i]
}

type patternPart struct {
	variable     byte
	alternatives [][]patternPart
	min, max     int
	reluctant    bool
}

type generatedPattern struct {
	*rand.Rand
	parts      []patternPart
	flat       bool
	variables  []byte
	define     []string
	conditions map[byte]func(labeled) bool
	within     int // seconds
	skip       string
	budget     int // of the oracle
}

func generatePattern(random *rand.Rand) *generatedPattern {
	p := &generatedPattern{Rand: random, flat: true, conditions: map[byte]func(labeled) bool{}, budget: 100_000}
	p.parts = p.sequence(random.IntN(3))
	if last := &p.parts[len(p.parts)-1]; p.flat && last.min != last.max {
		last.reluctant = true
	}
	for _, v := range p.variables {
		p.addCondition(v, p.variables[p.IntN(len(p.variables))])
	}
	p.within = []int{0, 0, 3, 9, 150}[p.IntN(5)]
	p.skip = []string{"TO NEXT ROW", "PAST LAST ROW", "TO LAST " + string(p.variables[len(p.variables)-1])}[p.IntN(5)/2]
	return p
}

var quantifiers = [][2]int{{1, 1}, {1, 1}, {1, 1}, {0, -1}, {1, -1}, {1, -1}, {0, 1}, {2, 2}, {2, -1}, {1, 3}}

func (p *generatedPattern) sequence(depth int) (parts []patternPart) {
	for range 1 + p.IntN(3) {
		bounds := quantifiers[p.IntN(len(quantifiers))]
		part := patternPart{min: bounds[0], max: bounds[1], reluctant: bounds[0] != bounds[1] && p.IntN(4) == 0}
		if depth > 0 && p.IntN(2) == 0 {
			p.flat = false
			for range 1 + p.IntN(2) {
				part.alternatives = append(part.alternatives, p.sequence(depth-1))
			}
		} else if part.variable = "ABCD"[p.IntN(4)]; !slices.Contains(p.variables, part.variable) {
			p.variables = append(p.variables, part.variable)
		}
		parts = append(parts, part)
	}
	return parts
}

func (p *generatedPattern) addCondition(own, other byte) {
	n := p.IntN(4)
	mine := func(l labeled) []int { return l.values(own, rowValue) }
	v := func(l labeled) int { return l.rows[len(l.variables)-1].v }
	all := []struct {
		text string
		test func(labeled) bool
	}{
		{"TRUE", func(labeled) bool { return true }},
		{"@.v = #", func(l labeled) bool { return v(l) == n }},
		{"v <> #", func(l labeled) bool { return v(l) != n }},
		{"@.v <= #", func(l labeled) bool { return v(l) <= n }},
		{"@.v >= $.v", func(l labeled) bool { return v(l) >= elementOr(l.values(other, rowValue), -1, 9) }},
		{"COALESCE(LAST(@.v, 1), 0) <= @.v", func(l labeled) bool { return elementOr(mine(l), -2, 0) <= v(l) }},
		{"SUM(@.v) < 5 * #", func(l labeled) bool { return sumOf(mine(l)) < 5*n }},
		{"COUNT(DISTINCT @.v) <= 2", func(l labeled) bool {
			return len(slices.Compact(slices.Sorted(slices.Values(mine(l))))) <= 2
		}},
		{"id - FIRST(id) < 40 + #", func(l labeled) bool { return l.rows[len(l.variables)-1].id-l.rows[0].id < 40+n }},
		{"COALESCE(FIRST($.v, 1), 9) <> @.v", func(l labeled) bool {
			return elementOr(l.values(other, rowValue), 1, 9) != v(l)
		}},
	}
	c := all[p.IntN(len(all))]
	names := strings.NewReplacer("@", string(own), "$", string(other), "#", fmt.Sprint(n))
	p.define, p.conditions[own] = append(p.define, names.Replace("@ AS "+c.text)), c.test
}

func patternText(parts []patternPart) string {
	var words []string
	for _, part := range parts {
		text := string(part.variable)
		if part.alternatives != nil {
			var alternatives []string
			for _, a := range part.alternatives {
				alternatives = append(alternatives, patternText(a))
			}
			text = "(" + strings.Join(alternatives, " | ") + ")"
		}
		text += strings.Replace(fmt.Sprintf("{%d,%d}", part.min, part.max), "-1", "", 1)
		if part.reluctant {
			text += "?"
		}
		words = append(words, text)
	}
	return strings.Join(words, " ")
}

// clause returns MATCH_RECOGNIZE with the measures a, b and c, and some more.
func (p *generatedPattern) clause(moreMeasures string) string {
	within := ""
	if p.within > 0 {
		within = fmt.Sprintf("WITHIN INTERVAL '%d' SECOND(3)", p.within)
	}
	return fmt.Sprintf("MATCH_RECOGNIZE (PARTITION BY cust ORDER BY ts, id MEASURES FIRST(id) * 1000 + LAST(id) AS a, "+
		"COALESCE(SUM(%c.id), 0) AS b, COALESCE(LAST(%c.id, 1), -1) AS c%s "+
		"AFTER MATCH SKIP %s PATTERN (%s) %s DEFINE %s)",
		p.variables[0], p.variables[len(p.variables)-1], moreMeasures, p.skip, patternText(p.parts), within,
		strings.Join(p.define, ", "))
}

// try matches some parts after the rows so far, and then calls rest, until that returns true.
func (p *generatedPattern) try(parts []patternPart, count int, l labeled, rest func(labeled) bool) bool {
	if p.budget--; len(parts) == 0 || p.budget < 0 {
		return p.budget < 0 || rest(l)
	}
	part, took := parts[0], false
	stop := func() bool { return count >= part.min && p.try(parts[1:], 0, l, rest) }
	repeat := func() bool {
		return count != part.max && p.tryOnce(part, l, func(longer labeled) bool {
			if took = true; len(longer.variables) == len(l.variables) && count+1 >= part.min {
				return p.try(parts[1:], 0, longer, rest)
			}
			return p.try(parts, count+1, longer, rest)
		})
	}
	if part.reluctant {
		return stop() || repeat()
	}
	return repeat() || (!took || !p.flat) && stop()
}

func (p *generatedPattern) tryOnce(part patternPart, l labeled, rest func(labeled) bool) bool {
	if part.alternatives != nil {
		return slices.ContainsFunc(part.alternatives, func(a []patternPart) bool { return p.try(a, 0, l, rest) })
	}
	n := len(l.variables)
	if n == len(l.rows) || p.within > 0 && l.rows[n].second >= l.rows[0].second+p.within {
		return false
	}
	longer := labeled{l.rows, append(l.variables, part.variable)}
	return p.conditions[part.variable](longer) && rest(longer)
}

// matches returns the measures of each match. It returns false if the pattern is not valid, or takes too long.
func (p *generatedPattern) matches(key int, rows []matchRow) (all []string, ok bool) {
	if p.try(p.parts, 0, labeled{}, func(labeled) bool { return true }) {
		return nil, false
	}
	lastVariable := p.variables[len(p.variables)-1]
	for len(rows) > 0 {
		var match []byte
		found := p.try(p.parts, 0, labeled{rows: rows}, func(l labeled) bool {
			match = l.variables
			return true
		})
		if p.budget < 0 {
			return nil, false
		}
		skipped := 1
		if found {
			l := labeled{rows, match}
			all = append(all, fmt.Sprint(key, rows[0].id*1000+rows[len(match)-1].id,
				sumOf(l.values(p.variables[0], rowID)), elementOr(l.values(lastVariable, rowID), -2, -1)))
			if p.skip == "PAST LAST ROW" {
				skipped = len(match)
			} else if p.skip != "TO NEXT ROW" {
				skipped = strings.LastIndexByte(string(match), lastVariable)
			}
		}
		if skipped <= 0 {
			return nil, false
		}
		rows = rows[skipped:]
	}
	return all, true
}
