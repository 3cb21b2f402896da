package mirror

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/flink-go/flink-go/internal/sys/lazy"
)

// slip is a mistake of pasting or typing that is hard to see, and that YAML's own error would not name.
type slip struct {
	line   func() *regexp.Regexp
	remedy string
}

const (
	oddSpace    = `[\x{a0}\x{2000}-\x{200d}\x{202f}\x{2060}\x{3000}\x{feff}]`
	beforeValue = `^[ -]*[\w.-]+: +`
)

// syntaxSlips count only in a file that is no YAML, because a text of several lines may have them on purpose.
var syntaxSlips = []slip{
	{lazy.Regexp("^\\s*(```|~~~)"), "it is a code fence of Markdown: remove it, and the one at the end"},
	{lazy.Regexp(`^[ -]*\t`), "it is indented with a tab, which YAML forbids: use spaces in all lines"},
	{lazy.Regexp(`^[ -]*projection: +\*`), `a value cannot begin with * in YAML: write \*`},
	{lazy.Regexp(beforeValue + "[`@%]"), "a value cannot begin with `, @ or % in YAML: put it in quotes"},
	{lazy.Regexp(beforeValue + `"[^"\\]*\\[.*d]`), `YAML takes \ in double quotes for an escape: use single quotes`},
}

// textSlips are characters that YAML takes for a part of a key or a value.
var textSlips = []slip{
	{
		lazy.Regexp(`^[ \w.-]*(: *)?` + oddSpace + `|^[^#]*` + oddSpace + `\s*(#|$)`),
		"it has a no-break or invisible space, as web pages do: use plain spaces in all lines",
	},
	{lazy.Regexp(beforeValue + `[“‘„]`), "YAML takes curly quotes for a part of the value: use ' instead"},
}

// findSlips returns an error for the first line that has each.
func findSlips(text []byte, slips []slip) (found []error) {
	lines := strings.Split(strings.TrimPrefix(string(text), "\ufeff"), "\n")
	for _, s := range slips {
		for i, line := range lines {
			if s.line().MatchString(line) {
				found = append(found, fmt.Errorf("line %d: %s", i+1, s.remedy))
				break
			}
		}
	}
	return found
}
