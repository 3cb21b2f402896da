package mirror

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
)

// pattern is a list of regular expressions for names, in which "." separates their parts and "\." is any character.
type pattern struct {
	all      []*regexp.Regexp
	database string // the first part, if all have the same one, and three parts
}

// cut divides a text at the separators that are neither escaped nor in brackets.
func cut(text string, separator byte) (parts []string) {
	depth, inClass, from := 0, false, 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case inClass || c == '[':
			inClass = c != ']'
		case c == '(' || c == '{':
			depth++
		case c == ')' || c == '}':
			depth--
		case c == separator && depth == 0:
			parts, from = append(parts, strings.TrimSpace(text[from:i])), i+1
		}
	}
	return append(parts, strings.TrimSpace(text[from:]))
}

var swappedDots = strings.NewReplacer(`\\`, `\\`, `\.`, `.`, `.`, `\.`, `\,`, `,`)

// itemsOf divides a list. A bar also separates items if each side is a whole name, as in a.b|c.d, but not in a.b|c.
func itemsOf(text string) (items []string) {
	for _, item := range cut(text, ',') {
		sides := cut(item, '|')
		if slices.ContainsFunc(sides, func(side string) bool { return len(cut(side, '.')) == 1 }) {
			sides = []string{item}
		}
		items = append(items, sides...)
	}
	return items
}

func parsePattern(text string) (p pattern, _ error) {
	for _, item := range itemsOf(text) {
		if item == "" {
			continue
		}
		parts := cut(item, '.')
		if isPlain := len(parts) == 3 && parts[0] == regexp.QuoteMeta(parts[0]); isPlain && p.all == nil {
			p.database = parts[0]
		} else if !isPlain || parts[0] != p.database {
			p.database = ""
		}
		for i := range parts {
			parts[i] = "(?:" + swappedDots.Replace(parts[i]) + ")"
		}
		compiled, err := regexp.Compile(`(?is)^` + strings.Join(parts, `\.`) + `$`)
		if err != nil {
			return p, fmt.Errorf(`%s is no pattern such as shop.\.*, where \. is any character: %w`, item, err)
		}
		p.all = append(p.all, compiled)
	}
	return p, nil
}

// covers reports whether each item of another pattern is one of its own in any spelling, or a name that it matches.
func (p pattern) covers(other pattern) bool {
	treeOf := func(e *regexp.Regexp) *syntax.Regexp {
		tree, _ := syntax.Parse(e.String(), syntax.Perl) // It has been compiled.
		return tree.Simplify()
	}
	for _, item := range other.all {
		tree := treeOf(item)
		isName := len(tree.Sub) == 3 && tree.Sub[1].Op == syntax.OpLiteral // It is between ^ and $.
		if !slices.ContainsFunc(p.all, func(own *regexp.Regexp) bool {
			return treeOf(own).Equal(tree) || isName && own.MatchString(string(tree.Sub[1].Rune))
		}) {
			return false
		}
	}
	return true
}

// match returns the whole name and the groups of the first expression that matches it, with or without its database.
func (p *Pipeline) match(against pattern, n dblog.Name) []string {
	names := []string{n.String()}
	if database := p.source.Namespace(); database != "" {
		names = append(names, database+"."+names[0])
	}
	for _, name := range names {
		for _, e := range against.all {
			if groups := e.FindStringSubmatch(name); groups != nil {
				return groups
			}
		}
	}
	return nil
}

type route struct {
	from       pattern
	to, symbol string
}

var groupReference = regexp.MustCompile(`\$\d`)

func readRoute(s *section) route {
	r := route{s.pattern("source-table", s.require("source-table")), s.require("sink-table"), s.take("replace-symbol")}
	for _, reference := range groupReference.FindAllString(r.to, -1) {
		lacks := func(e *regexp.Regexp) bool { return e.NumSubexp() < int(reference[1]-'0') }
		if r.symbol == "" && slices.ContainsFunc(r.from.all, lacks) {
			s.failf("sink-table", "sink-table has %s, but source-table has no such group", reference)
		}
	}
	s.take("description")
	s.finish()
	return r
}

// targetsOf returns the names of the tables that get the rows of one, each in its parts.
func (p *Pipeline) targetsOf(n dblog.Name) (names [][]string) {
	for _, r := range p.routes {
		groups := p.match(r.from, n)
		if groups == nil || p.firstRoute && names != nil {
			continue
		}
		parts := strings.Split(r.to, ".")
		for i, part := range parts {
			if r.symbol != "" {
				parts[i] = strings.ReplaceAll(part, r.symbol, n.Table)
			} else {
				parts[i] = groupReference.ReplaceAllStringFunc(part, func(g string) string { return groups[g[1]-'0'] })
			}
		}
		if !slices.ContainsFunc(names, func(other []string) bool { return slices.Equal(other, parts) }) {
			names = append(names, parts)
		}
	}
	if names == nil {
		return [][]string{{n.Schema, n.Table}}
	}
	return names
}
