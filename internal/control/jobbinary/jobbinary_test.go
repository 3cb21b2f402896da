package jobbinary

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
)

func TestReadPlan(t *testing.T) {
	t.Setenv("INHERITED", "yes")
	for script, want := range map[string]string{
		`printf "$0 $FLINKGO_ROLE$INHERITED" >&3`: "job plan",
		`echo >&3`:                 ErrNoPlan.Error(),
		`printf {} >&3; exit 3`:    "it ended before it had a plan: exit status 3",
		`printf %200000s long >&3`: "its plan is larger than 100 bytes",
	} {
		launch := Launch{
			Path: "/bin/sh", Name: "job", Args: []string{"-c", script}, Environ: Worker(), Role: Plan(),
		}
		plan, err := ReadPlan(t.Context(), launch.Command(t.Context()), PlanOptions{MaxBytes: 100})
		if got := strings.TrimSuffix(fmt.Sprint(string(plan), err), "<nil>"); got != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
	_, err := ReadPlan(t.Context(), Launch{Path: t.TempDir()}.Command(t.Context()), PlanOptions{})
	if _, ok := errors.AsType[*StartError](err); !ok {
		t.Errorf("a directory as the binary: %v", err)
	}
}

func TestOnlyClientsOverwriteFreedMemory(t *testing.T) {
	for _, c := range []struct {
		role    Role
		environ []string
		want    string
	}{
		{Plan(), nil, "clobberfree=1"},
		{Submit("localhost:1", core.JobID{}, true), []string{"GODEBUG=netdns=go"}, "clobberfree=1,netdns=go"},
		{Plan(), []string{"GODEBUG=netdns=go", EnvForward + "=TZ,GODEBUG"}, "netdns=go"},
		{Worker(), []string{"GODEBUG=netdns=go"}, "netdns=go"},
		{nil, nil, ""},
	} {
		launch := Launch{Path: "/bin/sh", Args: []string{"-c", `printf %s "$GODEBUG"`}, Environ: c.environ, Role: c.role}
		got, err := launch.Command(t.Context()).Output()
		if err != nil || string(got) != c.want {
			t.Errorf("%q with %q: GODEBUG is %q (%v), want %q", c.role, c.environ, got, err, c.want)
		}
	}
}

func TestTailKeepsTheEnd(t *testing.T) {
	tail := &Tail{Max: 5}
	for _, step := range [][2]string{{"ab\n", "ab"}, {"\xffcde", "...?cde"}} {
		if _, err := tail.Write([]byte(step[0])); err != nil || tail.String() != step[1] {
			t.Errorf("after %q it is %q (%v)", step[0], tail, err)
		}
	}
}
