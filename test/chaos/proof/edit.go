package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// switchVariable is the environment variable with the commit of the one fix that is undone.
const switchVariable = "UNDONE_FIX"

// edit replaces text that a file has exactly once. In the new text, FAULT is true while the fault is switched on.
type edit struct{ file, old, new string }

var packageClause = regexp.MustCompile(`(?m)^package \w+$`)

// editedFiles returns the text of each file that the faults change, by its path below root.
func editedFiles(root string, faults []fault) (map[string]string, error) {
	files := map[string]string{}
	for _, f := range faults {
		isOn := fmt.Sprintf("(faultos.Getenv(%q) == %q)", switchVariable, f.fix)
		for _, e := range f.edits {
			original, err := os.ReadFile(filepath.Join(root, e.file))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f, err)
			}
			text := cmp.Or(files[e.file], packageClause.ReplaceAllString(string(original), `$0; import faultos "os"`))
			n := strings.Count(text, e.old)
			if n != 1 {
				return nil, fmt.Errorf("%s: %s has %q %d times: adapt the edit in test/chaos/proof/reverted.go",
					f, e.file, e.old, n)
			}
			files[e.file] = strings.Replace(text, e.old, strings.ReplaceAll(e.new, "FAULT", isOn), 1)
		}
	}
	return files, nil
}
