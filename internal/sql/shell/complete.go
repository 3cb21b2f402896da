package shell

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

var (
	// pathSubject matches the keywords and the keys of options that a path follows.
	pathSubject = regexp.MustCompile(`^(FROM|JOIN|DESCRIBE|DESC|TABLE)$|\b(path|dir|file|location)$`)
	// pathStart matches a string that is a path wherever it stands.
	pathStart = regexp.MustCompile(`^(\.{0,2}/|file:///)`)
)

// completer answers Tab.
type completer struct {
	vocabulary sqljob.Vocabulary
	topics     func() []string
}

// complete returns what stays of the line before the cursor, and the texts that may follow it. pending is the earlier
// lines of the statement, and tail is the line after the cursor.
func (c *completer) complete(pending, head, tail string) (kept string, candidates []string) {
	if strings.TrimSpace(head) == "" {
		return head, []string{"  "} // pasted text is indented with tabs
	}
	from, candidates := c.candidates(pending+head, tail)
	if from < len(pending) || len(candidates) == 0 {
		return head, nil
	}
	kept = head[:from-len(pending)]
	// The editor replaces the typed word by what all candidates begin with. That must not shorten it, which it would if
	// they differ in case or quotes. An empty candidate makes the editor only list the others.
	start := clip.Prefix(candidates[0], len(head)-len(kept))
	if slices.ContainsFunc(candidates, func(c string) bool { return !strings.HasPrefix(c, start) }) {
		return head, append(candidates, "")
	}
	return kept, candidates
}

// candidates returns the texts that may replace the end of a statement, and where that begins.
func (c *completer) candidates(text, tail string) (from int, candidates []string) {
	from, subject, inString := syntax.OpenString(text)
	if !inString {
		from, candidates = c.withTopics().Complete(text)
		return from, slices.DeleteFunc(candidates, unprintable)
	}
	typed := strings.ReplaceAll(text[from:], "''", "'")
	var names []string
	switch {
	case subject == "topic":
		names = c.topics()
	case pathSubject.MatchString(subject) || pathStart.MatchString(typed):
		var dir string
		dir, typed = path.Split(typed)
		from += strings.LastIndexByte(text[from:], '/') + 1
		names = entries(strings.TrimPrefix(dir, "file://"), typed)
	}
	for _, name := range names {
		if strings.HasPrefix(name, typed) && !unprintable(name) {
			candidates = append(candidates, strings.ReplaceAll(name, "'", "''"))
		}
	}
	if len(candidates) == 1 && !strings.HasSuffix(candidates[0], "/") && !strings.HasPrefix(tail, "'") {
		candidates[0] += "'"
	}
	return from, candidates
}

// withTopics returns the vocabulary with each topic as a table, which a query can read without a definition.
func (c *completer) withTopics() *sqljob.Vocabulary {
	v := c.vocabulary
	v.Tables = slices.Clip(v.Tables)
	for _, name := range c.topics() {
		v.Tables = append(v.Tables, sqljob.Table{Name: name})
	}
	return &v
}

// entries returns the names in a local directory that have a prefix, with a slash after those of directories.
func entries(dir, prefix string) (names []string) {
	all, _ := os.ReadDir(cmp.Or(dir, ".")) // what cannot be read has no completions
	for _, e := range all {
		name := e.Name()
		if !strings.HasPrefix(name, prefix) || prefix == "" && name[0] == '.' {
			continue
		}
		if info, err := os.Stat(dir + name); err == nil && info.IsDir() { // it follows links
			name += "/"
		}
		names = append(names, name)
	}
	return names
}

// unprintable reports whether a name would command the terminal, since the editor prints candidates as they are.
func unprintable(name string) bool {
	return !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl)
}
