package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// probe stands in for a job. It keeps the binary that it would upload.
const probe = `package main

import "os"

func main() {
	upload := os.Getenv("FLINKGO_BINARY")
	if upload == "" {
		upload = os.Args[0]
	}
	content, _ := os.ReadFile(upload)
	os.WriteFile(os.Args[1], content, 0o600)
	os.NewFile(3, "execute").WriteString("execute")
}
`

func TestSourceIsBuiltForTheCluster(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"go.mod": "module probe\n\ngo 1.27\n", "main.go": probe, "deps.go": "//go:build tools\n\npackage tools\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("FLINK_PID_DIR", dir)
	t.Setenv("GOARCH", "riscv64") // the user's own target must not matter
	for _, want := range []string{"darwin/arm64", runtime.GOOS + "/" + runtime.GOARCH} {
		cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(w, `{"flink-version":"2.2.1","jvm":{"arch":%q}}`, want)
		}))
		defer cluster.Close()
		upload := filepath.Join(dir, "upload")
		var out bytes.Buffer
		if code := mainCode([]string{"run", "-m", cluster.URL, dir, upload}, nil, &out, &out); code != 0 {
			t.Fatalf("exit code %d: %s", code, &out)
		}
		info, err := buildinfo.ReadFile(upload)
		if err != nil {
			t.Fatal(err)
		}
		goos, goarch, _ := strings.Cut(want, "/")
		for _, setting := range []string{"GOOS=" + goos, "GOARCH=" + goarch, "CGO_ENABLED=0"} {
			if !strings.Contains(info.String(), setting) {
				t.Errorf("for %s: built without %s:\n%s", want, setting, info)
			}
		}
	}
}
