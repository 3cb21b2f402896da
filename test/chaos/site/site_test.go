//go:build e2e

package site

import (
	"errors"
	"os"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A fault without an effect would let every history pass.
func TestDiskFaultsHaveTheirEffect(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	if !InSandbox() {
		if err := Available(); err != nil {
			prereq.Missing(t, err.Error())
		}
		var out strings.Builder
		err := RunSandbox(t.Context(), &out, "env", "SITE="+t.TempDir(), os.Args[0], "-test.run", t.Name())
		t.Log(&out)
		must(err)
		return
	}
	s, err := New(os.Getenv("SITE"), "a", "b")
	must(err)
	a, b := s.Hosts[0], s.Hosts[1]
	defer func() { must(s.CutPower(a, b)) }()
	must(a.Shell(`for d in local shared; do echo x >$d/synced; sync $d/synced $d; echo x >$d/cached; done`),
		b.Shell(`test $(hostname) = b; test ! -e local/synced; test -z "$(ip route show default)"`))
	must(s.CutPower(a), a.Boot(), a.Shell("test -s local/synced; test ! -s local/cached; test -s shared/cached"))
	must(s.CutPower(a, b), a.Boot(), b.Boot(), b.Shell("test -s shared/synced; test ! -s shared/cached"))
	must(a.Disk.Fill(), a.Shell("! echo x >local/new"), b.Shell("echo x >local/new"))
	must(a.Disk.Free(), a.Shell("echo x >local/new"))
}
