package doccheck

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	inlineCode    = regexp.MustCompile("`[^`]*`")
	linkTarget    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading       = regexp.MustCompile(`^#+ +(.*)`)
	notInAnchor   = regexp.MustCompile(`[^\pL\pN _-]`)
	pageReference = regexp.MustCompile(`(?:^|[\s("])(docs/[a-z/-]+\.md(?:#[a-z-]+)?)`)
)

func TestLinks(t *testing.T) {
	for _, p := range readPages(t) {
		for _, problem := range brokenLinks(os.DirFS(root), p) {
			t.Error(problem)
		}
	}
}

// The manual has all that a user needs. Only the methods of the benchmarks may refer to the implementation.
func TestManualNeedsNoDesignPage(t *testing.T) {
	for _, p := range readPages(t) {
		forUsers := path.Dir(p.path) == "docs" || p.path == "README.md" || p.path == "CHANGELOG.md"
		if !forUsers || p.path == "docs/benchmarks.md" {
			continue
		}
		for i, line := range p.prose {
			if strings.Contains(line, "](design/") || strings.Contains(line, "](docs/design/") {
				t.Errorf("%s:%d links to a design page: state the fact in the manual", p.path, i+1)
			}
		}
	}
}

// Comments, help texts and error messages refer to pages too.
func TestPagesNamedInCode(t *testing.T) {
	eachFile(t, ".go", func(file, text string) {
		if path.Dir(file) == "internal/testkit/doccheck" || !strings.Contains(text, "docs/") {
			return
		}
		for _, match := range pageReference.FindAllStringSubmatch(text, -1) {
			if err := resolve(os.DirFS(root), "README.md", match[1]); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	})
}

func TestBrokenLinksAreFound(t *testing.T) {
	const text = "# Own `heading`\n[a](b.md#the-top) [b](#own-heading) [c](https://example.com) `f[T](x)`\n" +
		"[d](c.md)\n[e](b.md#comment)\n"
	files := fstest.MapFS{
		"docs/a.md": {Data: []byte(text)},
		"docs/b.md": {Data: []byte("## The top!\n```sh\n# comment\n```\n")},
	}
	got := brokenLinks(files, parsePage("docs/a.md", text))
	want := []string{"docs/a.md:3: docs/c.md does not exist", "docs/a.md:4: docs/b.md has no heading #comment"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func brokenLinks(files fs.FS, p page) (problems []string) {
	for i, line := range p.prose {
		for _, match := range linkTarget.FindAllStringSubmatch(inlineCode.ReplaceAllString(line, ""), -1) {
			if strings.Contains(match[1], "://") {
				continue
			}
			if err := resolve(files, p.path, match[1]); err != nil {
				problems = append(problems, fmt.Sprintf("%s:%d: %v", p.path, i+1, err))
			}
		}
	}
	return problems
}

// resolve checks a relative link in the file from.
func resolve(files fs.FS, from, link string) error {
	name, anchor, _ := strings.Cut(link, "#")
	target := from
	if name != "" {
		target = path.Join(path.Dir(from), name)
	}
	if _, err := fs.Stat(files, target); err != nil {
		return fmt.Errorf("%s does not exist", target)
	}
	if anchor == "" {
		return nil
	}
	text, err := fs.ReadFile(files, target)
	if err != nil {
		return err
	}
	for _, line := range parsePage(target, string(text)).prose {
		if match := heading.FindStringSubmatch(line); match != nil && anchorOf(match[1]) == anchor {
			return nil
		}
	}
	return fmt.Errorf("%s has no heading #%s", target, anchor)
}

// anchorOf derives an anchor as GitHub does.
func anchorOf(title string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}
