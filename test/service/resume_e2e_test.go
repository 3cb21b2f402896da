//go:build e2e

package service

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
)

func TestClusterRefusesAnInputUntilItsDirectoryIsBack(t *testing.T) {
	s, client, _ := startShop(t)
	t.Setenv("REGION", "us")
	s.run("upgrade", "-D", "pipeline.max-parallelism=128", "--env", "REGION", "leaderboard", s.example)
	advice := regexp.MustCompile(`flink-go run (-s .*) <program>`).FindStringSubmatch(s.run("cancel", "leaderboard"))[1]
	wantText(t, advice, "-D pipeline.max-parallelism=128 --env REGION")
	dir := s.dir + "/checkpoints"
	wantError(t, os.Rename(dir, dir+".away"), nil)
	wantText(t, s.run("explain", "leaderboard"), "the JobManager no longer finds "+strings.Fields(advice)[1])
	out, err := s.try("run", "-d", s.example)
	wantText(t, err, "exit status")
	wantText(t, out, "the checkpoint directory "+dir+" is missing")

	wantError(t, os.Rename(dir+".away", dir), nil)
	s.run(strings.Fields("run -d " + advice + " " + s.example)...)
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "ann", 2, must(orders.Send(t.Context(), order{"2", "ann", 1})))
}

func TestClusterContinuesAnEmbeddedJobOnlyWhenThatHasEnded(t *testing.T) {
	s := newSite(t)
	s.startCluster("")
	dir := s.dir + "/checkpoints"
	g := start(t, dir, shop)
	orders, _ := openShop(t, g.Client())
	must(orders.Send(t.Context(), order{"1", "ann", 1}))
	out, err := s.try("run", "-d", "-s", must(filepath.Glob(dir + "/*/chk-*"))[0], s.example)
	wantText(t, err, "exit status")
	wantText(t, out, "which this job would continue, may still run")

	must(orders.Send(t.Context(), order{"2", "ann", 1}))
	wantError(t, g.stop(), job.ErrStopped)
	s.run("run", "-d", "-s", must(filepath.Glob(dir + "/*/savepoint-*"))[0], s.example)
	client := must(service.Connect(s.address(2), service.Options{}))
	defer client.Close()
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "ann", 3, must(orders.Send(t.Context(), order{"3", "ann", 1})))
}

func TestJobKeepsItsInputAfterItsFirstLeaderHasDied(t *testing.T) {
	s := newSite(t)
	s.startCluster("", "--jobmanagers", "3")
	status := s.run("cluster", "status")
	addresses := regexp.MustCompile(`http://[\w.]+:\d+`).FindAllString(status, -1)
	s.run("run", "-d", "-D", "execution.checkpointing.interval=1h", s.example)
	client := must(service.Connect(strings.Join(addresses, ","), service.Options{}))
	defer client.Close()
	orders, spent := openShop(t, client)
	must(orders.Send(t.Context(), order{"1", "ann", 1}))
	leader := regexp.MustCompile(`pid (\d+)\), leads`).FindStringSubmatch(status)[1]
	wantError(t, syscall.Kill(must(strconv.Atoi(leader)), syscall.SIGKILL), nil)
	wantSpent(t, spent, "ann", 2, must(orders.Send(t.Context(), order{"2", "ann", 1})))

	dir := s.dir + "/checkpoints"
	eventually(t, "a refusal that is not about a later checkpoint", func() bool {
		all := must(filepath.Glob(dir + "/*/chk-*"))
		t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_PATH", all[len(all)-1])
		g := launch(t, dir, shop)
		if g.Running != nil {
			t.Fatal("a second job serves the input")
		}
		return strings.Contains(g.wait().Error(), "may still run")
	})
}

//ci:always
func TestCommandOfClusterStopResumesAnInput(t *testing.T) {
	s, client, _ := startShop(t)
	advice := regexp.MustCompile(`flink-go run (-s .*) <program>`).FindStringSubmatch(s.run("cluster", "stop"))[1]
	s.startCluster("")
	s.run(strings.Fields("run -d " + advice + " " + s.example)...)
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "ann", 2, must(orders.Send(t.Context(), order{"2", "ann", 1})))
}

func TestCommandOfStopResumesAnInput(t *testing.T) {
	s, client, _ := startShop(t)
	out := s.run("stop", "-p", s.dir+"/savepoints", "leaderboard")
	if !regexp.MustCompile(`Path: \S+\n$`).MatchString(out) {
		t.Error("the output does not end with the path of the savepoint")
	}
	advice := regexp.MustCompile(`flink-go run (-s .*) <program>`).FindStringSubmatch(out)[1]
	s.run(strings.Fields("run -d " + advice + " " + s.example)...)
	orders, spent := openShop(t, client)
	wantSpent(t, spent, "ann", 2, must(orders.Send(t.Context(), order{"2", "ann", 1})))
}
