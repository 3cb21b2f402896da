package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestCodeForOnePlatformIsFound(t *testing.T) {
	const linuxOnly = `import "syscall"; func F() int { return syscall.Gettid() }`
	for _, c := range []struct{ file, code, want string }{
		{"m/m_linux.go", "package m; " + linuxOnly, ""},
		{"m/m.go", "package m; " + linuxOnly, "undefined: syscall.Gettid"},
		{"m/m_test.go", "package m; " + linuxOnly, "undefined: syscall.Gettid"},
		{"m/m_darwin.go", "package m; func F() { unused := 1 }", "declared and not used"},
		{"dep/code.go", "package dep; " + linuxOnly, "undefined: syscall.Gettid"},
	} {
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{
			"m/go.mod":   {Data: []byte("module m\ngo 1.27\nrequire dep v0.0.0\nreplace dep => ../dep\n")},
			"m/doc.go":   {Data: []byte(`package m; import _ "dep"`)},
			"dep/go.mod": {Data: []byte("module dep\ngo 1.27\n")},
			"dep/doc.go": {Data: []byte("package dep")},
			c.file:       {Data: []byte(c.code)},
		})
		if err != nil {
			t.Fatal(err)
		}
		err = check(dir+"/m", []string{"darwin/arm64"})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.file, err, c.want)
		}
	}
}
