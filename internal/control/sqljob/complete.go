package sqljob

import (
	"slices"
	"strings"
	"unicode"
)

// Vocabulary is the words that a statement of a session may use.
type Vocabulary struct {
	Keywords  []string `json:"keywords"`
	Functions []string `json:"functions"`
	Tables    []Table  `json:"tables"`
}

// Table is a table or view.
type Table struct {
	Name    string   `json:"name"`
	Columns []Column `json:"columns"`
}

// Column is a column of a Table.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"` // as in DDL
}

func isWordRune(r rune) bool {
	return r == '_' || r == '$' || unicode.IsLetter(r) || unicode.IsDigit(r)
}

// Complete returns the words that may replace the last one of a text, and where that begins. Names come first.
func (v *Vocabulary) Complete(text string) (from int, candidates []string) {
	before := strings.TrimRightFunc(text, isWordRune)
	prefix := text[len(before):]
	if strings.Count(before, "`")%2 == 1 {
		open := strings.LastIndexByte(before, '`')
		before, prefix = text[:open], text[open+1:]
	}
	// The name of a topic often has points or hyphens, and needs quotes that nobody has typed.
	unquoted := strings.TrimRightFunc(text, func(r rune) bool { return isWordRune(r) || r == '.' || r == '-' })
	begins := func(t Table) bool { return hasPrefixFold(t.Name, text[len(unquoted):]) }
	if precedesTable(unquoted) && slices.ContainsFunc(v.Tables, begins) {
		before, prefix = unquoted, text[len(unquoted):]
	}
	add := func(word, spelled string) {
		if hasPrefixFold(word, prefix) && !slices.Contains(candidates, spelled) {
			candidates = append(candidates, spelled)
		}
	}
	qualifier, qualified := strings.CutSuffix(before, ".")
	qualifier = strings.TrimSuffix(qualifier, "`")
	qualifier = qualifier[len(strings.TrimRightFunc(qualifier, isWordRune)):]
	isTable := qualified && slices.ContainsFunc(v.Tables, func(t Table) bool { return t.Name == qualifier })
	onlyTables := precedesTable(before)
	for _, t := range v.Tables {
		if !qualified {
			add(t.Name, v.quoted(t.Name))
		}
		for _, c := range t.Columns {
			if !onlyTables && (!isTable || t.Name == qualifier) {
				add(c.Name, v.quoted(c.Name))
			}
		}
	}
	if !qualified && (!onlyTables || len(candidates) == 0) {
		for _, word := range slices.Concat(v.Keywords, v.Functions) {
			add(word, word)
		}
	}
	return len(before), candidates
}

func hasPrefixFold(word, prefix string) bool {
	return strings.HasPrefix(strings.ToUpper(word), strings.ToUpper(prefix))
}

func precedesTable(text string) bool {
	fields, words := strings.Fields(text), []string{"FROM", "JOIN", "INTO", "TABLE", "DESCRIBE", "DESC"}
	return len(fields) > 0 && slices.Contains(words, strings.ToUpper(fields[len(fields)-1]))
}

func (v *Vocabulary) quoted(name string) string {
	plain := name != "" && strings.TrimFunc(name, isWordRune) == "" && !unicode.IsDigit([]rune(name)[0])
	if plain && !slices.Contains(v.Keywords, strings.ToUpper(name)) {
		return name
	}
	return "`" + strings.ReplaceAll(name, "`", "``") + "`"
}
