package conf

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// list is a;b;c or [a, b, c]. Without a semicolon, a comma separates too.
func list() Type[[]string] { return listOf(",") }

// paths is a list that may also be written like PATH, /a:/b.
func paths() Type[[]string] { return listOf(",:") }

// listOf is a list whose elements are separated by semicolons or, if there is none, by any of separators.
func listOf(separators string) Type[[]string] {
	return Type[[]string]{
		Name: "List", Want: "a list a;b;c or [a, b, c]",
		Parse: func(s string) ([]string, error) {
			var all []string
			if strings.HasPrefix(s, "[") && yaml.Unmarshal([]byte(s), &all) == nil {
				return all, nil
			}
			if strings.Contains(s, ";") {
				return splitQuoted(s, ";"), nil
			}
			return splitQuoted(s, separators), nil
		},
		Format: joinList,
	}
}

// joinList writes elements so that a list reads them back.
func joinList(elements []string) string {
	quoted := slices.Clone(elements)
	for i, e := range quoted {
		if strings.ContainsAny(e, `;,'"`) {
			quoted[i] = "'" + strings.ReplaceAll(e, "'", "''") + "'"
		}
	}
	return strings.Join(quoted, ";")
}

// dict is k1:v1,k2:v2 or {k1: v1, k2: v2}.
func dict() Type[map[string]string] {
	return Type[map[string]string]{
		Name: "Map", Want: "pairs k1:v1,k2:v2 or {k1: v1, k2: v2}; quote values that contain a comma",
		Parse:  func(s string) (map[string]string, error) { return parsePairs(s, ",") },
		Format: sortedPairs,
		prefix: true,
	}
}

func parsePairs(s, separator string) (map[string]string, error) {
	m := map[string]string{}
	if strings.HasPrefix(s, "{") {
		var values map[string]*string
		if yaml.Unmarshal([]byte(s), &values) != nil {
			return nil, errSyntax
		}
		for k, v := range values {
			if v == nil { // {a:b} is one key without a value
				return nil, errSyntax
			}
			m[k] = *v
		}
		return m, nil
	}
	for _, pair := range splitQuoted(s, separator) {
		k, v, ok := strings.Cut(pair, ":")
		k = unquote(strings.TrimSpace(k))
		if _, twice := m[k]; twice || !ok || k == "" {
			return nil, errSyntax
		}
		m[k] = unquote(strings.TrimSpace(v))
	}
	return m, nil
}

// sortedPairs writes a map as k1:v1,k2:v2, or in braces if that would not read back the same.
func sortedPairs(m map[string]string) string {
	var parts []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		parts = append(parts, k+":"+m[k])
	}
	plain := strings.Join(parts, ",")
	if back, err := parsePairs(plain, ","); err == nil && maps.Equal(back, m) {
		return plain
	}
	braces, _ := json.Marshal(m) // cannot fail for strings; JSON is YAML
	return string(braces)
}

// splitQuoted returns the non-empty, unquoted parts of s between separators. A quote protects separators if it begins a
// part or follows a colon.
func splitQuoted(s, separators string) []string {
	var parts []string
	start, mayQuote := 0, true
	for i := 0; i <= len(s); i++ {
		if i == len(s) || strings.IndexByte(separators, s[i]) >= 0 {
			if part := strings.TrimSpace(s[start:i]); part != "" {
				parts = append(parts, unquote(part))
			}
			start, mayQuote = i+1, true
			continue
		}
		if mayQuote {
			i += max(quotedLength(s[i:])-1, 0)
		}
		mayQuote = s[i] == ':' || mayQuote && s[i] == ' '
	}
	return parts
}

// quotedLength is the length of the quoted text that s begins with, or 0. A doubled quote stands for itself.
func quotedLength(s string) int {
	if s == "" || s[0] != '\'' && s[0] != '"' {
		return 0
	}
	for i := 1; i < len(s); i++ {
		if s[i] != s[0] {
			continue
		}
		if i++; i == len(s) || s[i] != s[0] {
			return i
		}
	}
	return 0
}

// unquote removes quotes that enclose all of s.
func unquote(s string) string {
	if s == "" || quotedLength(s) != len(s) {
		return s
	}
	return strings.ReplaceAll(s[1:len(s)-1], s[:1]+s[:1], s[:1])
}
