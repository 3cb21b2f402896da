//go:build e2e

package service

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/internal/testkit/programs"
)

// startShop runs the example on a cluster, where ann has spent 1. It also returns the program with other names.
func startShop(t *testing.T) (_ *site, _ *service.Client, renamed string) {
	s := newSite(t)
	renamed = filepath.Join(must(programs.Build(t.Context(), "./test/e2e/programs/renamed")), "renamed")
	s.startCluster("")
	s.run("run", "-d", s.example)
	client := must(service.Connect(s.address(2), service.Options{}))
	t.Cleanup(func() { client.Close() })
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "ann", 1, must(orders.Send(t.Context(), order{"1", "ann", 1})))
	return s, client, renamed
}

// awaitViews returns when the cluster lists only this view.
func (s *site) awaitViews(only string) {
	for deadline := time.Now().Add(patience); strings.TrimSpace(s.run("views")) != only; <-time.After(time.Second) {
		if time.Now().After(deadline) {
			s.t.Fatalf("the cluster has other views than %q", only)
		}
	}
}

func TestUpgradeReleasesTheNamesThatItRemoves(t *testing.T) {
	s, client, renamed := startShop(t)
	s.run("upgrade", "-n", "leaderboard", renamed)
	s.awaitViews("seen")
	wantError(t, errorOf(service.OpenView[string, int](t.Context(), client, "spent")), service.ErrNotFound)
	wantError(t, errorOf(service.OpenInput[order](t.Context(), client, "orders")), service.ErrNotFound)

	s.run("rollback", "-n", "leaderboard")
	s.awaitViews("spent")
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "bob", 2, must(orders.Send(t.Context(), order{"2", "bob", 2})))
}

func TestLastCheckpointOfAnInputIsNotClaimedWithoutIt(t *testing.T) {
	s, client, renamed := startShop(t)
	last := regexp.MustCompile(`run -s (\S+)`).FindStringSubmatch(s.run("cancel", "leaderboard"))[1]
	out, err := s.try("run", "-d", "-n", "--claimMode", "claim", "-s", last, renamed)
	wantText(t, err, "exit status")
	wantText(t, out, `the only copy of what input "orders" has acknowledged`)

	s.run("run", "-d", "-n", "-s", last, renamed)
	must(must(service.OpenInput[string](t.Context(), client, "names")).Send(t.Context(), "ann"))
	s.run("cancel", "leaderboard")
	out, _ = s.try("run", "-d", "-s", last, s.example)
	wantText(t, out, `which has renamed or removed the input "orders"`)
	wantError(t, os.RemoveAll(s.dir+"/checkpoints/_input-orders"), nil)
	s.run("run", "-d", "-n", "--claimMode", "claim", "-s", last, s.example)
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "ann", 2, must(orders.Send(t.Context(), order{"2", "ann", 1})))
}

func TestRemediesOfARenamedAndOfARepeatedStart(t *testing.T) {
	s, client, renamed := startShop(t)
	last := regexp.MustCompile(`run -s (\S+)`).FindStringSubmatch(s.run("cancel", "leaderboard"))[1]
	out, _ := s.try("run", "-d", "-s", last, renamed)
	wantText(t, out, `input "orders" (uid "input:orders"), which the job does not have; use that name again`)
	wantText(t, out, `state of input.Distinct "orders"`)
	wantText(t, out, `state of view "spent"`)

	s.run("run", "-d", "-s", last, s.example)
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "ann", 2, must(orders.Send(t.Context(), order{"2", "ann", 1})))
	// With another directory, the job would pass the check of its input's last snapshot.
	out, err := s.try("run", "-d", "-Dexecution.checkpointing.dir=file://"+s.dir+"/other", "-s", last, s.example)
	wantText(t, err, "exit status")
	wantText(t, out, `is running, and has the view "spent"`)
}

func TestRemovedInputDoesNotLeadBackToAnOldCheckpoint(t *testing.T) {
	s, client, renamed := startShop(t)
	wantText(t, s.run("upgrade", "-n", "leaderboard", renamed), "a record that is sent again counts twice")
	s.run("rollback", "-n", "leaderboard")
	last := regexp.MustCompile(`run -s (\S+)`).FindStringSubmatch(s.run("cancel", "leaderboard"))[1]
	s.run("run", "-d", "-s", last, s.example)
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "bob", 2, must(orders.Send(t.Context(), order{"2", "bob", 2})))
	s.run("upgrade", "-n", "leaderboard", renamed)
	s.awaitViews("seen")
}

func TestInputIsRenamedThereAndBackByNewJobs(t *testing.T) {
	s, client, renamed := startShop(t)
	cancel := func() string {
		return regexp.MustCompile(`run -s (\S+)`).FindStringSubmatch(s.run("cancel", "leaderboard"))[1]
	}
	warnings := s.run("run", "-d", "-n", "-s", cancel(), renamed)
	wantText(t, warnings, "a record that is sent again counts twice")
	wantText(t, warnings, `operator "view:spent": dropped`)
	must(must(service.OpenInput[string](t.Context(), client, "names")).Send(t.Context(), "ann"))
	last := cancel()
	out, _ := s.try("run", "-d", s.example)
	wantText(t, out, "with the same options, and with -s "+last+". ")
	s.run("run", "-d", "-n", "-s", last, s.example)
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "bob", 2, must(orders.Send(t.Context(), order{"2", "bob", 2})))
}
