package service

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/input"
	"github.com/flink-go/flink-go/connectors/view"
	"github.com/flink-go/flink-go/internal/engine/drops"
)

// sell runs the shop for one order, after which ann has spent total. It returns the savepoint.
func sell(t *testing.T, dir string, total int) string {
	t.Helper()
	g := start(t, dir, shop)
	orders, spent := openShop(t, g.Client())
	wantSpent(t, spent, "ann", total, must(orders.Send(t.Context(), order{fmt.Sprint(total), "ann", 1})))
	wantError(t, g.stop(), job.ErrStopped)
	if strings.Contains(g.log.String(), "level=WARN") {
		t.Errorf("an ordinary start has warnings:\n%s", &g.log)
	}
	return must(filepath.Glob(dir + "/*/savepoint-*"))[0]
}

func TestStartThatLeavesAcknowledgedRecordsBehindIsRefused(t *testing.T) {
	dir, backup := t.TempDir(), t.TempDir()
	older := sell(t, dir, 1)
	wantError(t, os.CopyFS(backup, os.DirFS(older)), nil)
	wantError(t, os.Remove(sell(t, dir, 2)+"/_metadata"), nil)
	wantText(t, launch(t, dir, shop).stop(), `without state would lose what input "orders" has acknowledged`)
	wantError(t, os.CopyFS(older, os.DirFS(backup)), nil)
	wantText(t, launch(t, dir, shop).stop(), "delete the folder file://"+dir+"/_input-orders")
	wantError(t, os.RemoveAll(dir+"/_input-orders"), nil)
	sell(t, dir, 2)
}

func TestRenamedJobMustContinueItsInput(t *testing.T) {
	dir := t.TempDir()
	last := sell(t, dir, 1)
	renamed := func() error {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		return errorOf(job.Execute(ctx, "store", func(env *stream.Env) { shop(env.Checkpointing(stream.Every(time.Hour))) },
			job.Guest(), job.Resume(dir), job.OnReady(func(*job.Running) { cancel() })))
	}
	wantText(t, renamed(), "execution.state-recovery.path=file://"+last)
	t.Setenv(job.EnvSettings, fmt.Sprintf(`{"execution.state-recovery.path": %q}`, last))
	wantError(t, renamed(), job.ErrStopped)
	wantError(t, renamed(), job.ErrStopped)
	wantText(t, launch(t, dir, shop).stop(), `name the job "store" again`)
}

func TestRunningJobKeepsItsInputFromAJobOfAnotherName(t *testing.T) {
	dir := t.TempDir()
	g := start(t, dir, shop)
	orders, _ := openShop(t, g.Client())
	must(orders.Send(t.Context(), order{"1", "ann", 1}))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := job.Execute(ctx, "store", func(env *stream.Env) { shop(env.Checkpointing(stream.Every(time.Hour))) },
		job.Guest(), job.Resume(dir), job.OnReady(func(*job.Running) { cancel() }))
	wantText(t, err, `another running job has the input "orders"`)
	wantError(t, g.stop(), job.ErrStopped)
	sell(t, dir, 2)
}

func TestJobThatIsRenamedWithItsInputIsWarned(t *testing.T) {
	dir := t.TempDir()
	last := sell(t, dir, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var g guest
	_, err := job.Execute(ctx, "store", func(env *stream.Env) {
		sales := input.From[order](env.Checkpointing(stream.Every(time.Hour)), "sales")
		stream.To(sales, view.Latest("last", func(o order) string { return o.ID }))
	}, job.Guest(), job.Resume(dir), job.Logger(slog.New(slog.NewTextHandler(&g.log, nil))),
		job.OnReady(func(*job.Running) { cancel() }))
	wantError(t, err, job.ErrStopped)
	wantText(t, &g.log, `without the records of input \"orders\" of job \"shop\", in file://`+last)
	sell(t, dir, 2)
}

func TestPointerFollowsTheCheckpoints(t *testing.T) {
	dir := t.TempDir()
	orders, _ := openShop(t, start(t, dir, shop).Client())
	for i := range 5 {
		must(orders.Send(t.Context(), order{fmt.Sprint(i), "ann", 1}))
	}
	var pointer struct{ Checkpoint int }
	for deadline := time.Now().Add(patience); pointer.Checkpoint < 5; <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("after five checkpoints it points to number %d", pointer.Checkpoint)
		}
		for _, file := range must(filepath.Glob(dir + "/_input-orders/[0-9]*")) {
			if text, err := os.ReadFile(file); err == nil { // It may just have been replaced.
				wantError(t, json.Unmarshal(text, &pointer), nil)
			}
		}
	}
}

func TestPointerOfVersion1IsRead(t *testing.T) {
	dir := t.TempDir()
	wantError(t, os.CopyFS(dir+"/_input-orders", os.DirFS("testdata/pointer-v1")), nil)
	wantText(t, launch(t, dir, shop).stop(), "Neither file:///savepoints/last nor")
}

func TestStopThatSavesNothingIsAFailure(t *testing.T) {
	dir := t.TempDir()
	g := start(t, dir, shop)
	wantError(t, os.RemoveAll(dir), nil)
	wantText(t, g.stop(), "its state was not saved")
	if job.ExitCode(g.wait()) != job.ExitFailure {
		t.Error("it counts as a success")
	}
}

func TestEachShutdownKeepsWhatAChannelWasGiven(t *testing.T) {
	const perRun = 2000
	var channel chan order
	dir := t.TempDir()
	build := func(env *stream.Env) { sumUp(input.Channel(env, channel).UID("channel")) }
	for run, shutDown := range []func(*guest){
		func(*guest) { close(channel) },
		func(g *guest) { close(channel); g.cancel() },
		func(g *guest) { g.cancel() },
		func(g *guest) { g.cancel() },
	} {
		channel = make(chan order, perRun)
		g := start(t, dir, build)
		if run > 0 {
			wantSpent(t, must(service.OpenView[string, int](t.Context(), g.Client(), "spent")), "ann", run*perRun)
		}
		for range perRun {
			channel <- order{"", "ann", 1}
		}
		shutDown(g)
		wantError(t, g.wait(), job.ErrStopped)
	}
	close(channel)
	wantError(t, launch(t, dir, build).wait(), job.ErrStopped)
}

func TestEndedChannelAndSeqAreReadByTheNextProcess(t *testing.T) {
	dir := t.TempDir()
	for run := range 3 {
		channel := make(chan order, 1)
		channel <- order{"", "ann", 1}
		close(channel)
		g := start(t, dir, func(env *stream.Env) {
			seq := input.Seq(env, slices.Values([]order{{"", "ann", 10}}))
			sumUp(stream.Union(ordersOf(env), input.Channel(env, channel), seq))
		})
		orders, spent := openShop(t, g.Client())
		eventually(t, "both records", func() bool {
			row, _ := spent.Get(t.Context(), "ann", must(orders.Send(t.Context())))
			return row.Value == 11*(run+1)
		})
		wantError(t, g.stop(), job.ErrStopped)
	}
}

func TestStopDuringTheStartIsNoFailure(t *testing.T) {
	dir := t.TempDir()
	for _, notice := range []string{"job submitted", "JobMaster registered", "deploying"} {
		ctx, cancel := context.WithCancel(t.Context())
		watch := func(_ []string, a slog.Attr) slog.Attr {
			if a.Value.String() == notice {
				cancel()
			}
			return a
		}
		log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{ReplaceAttr: watch}))
		_, err := job.Execute(ctx, "shop", func(env *stream.Env) { shop(env.Checkpointing(stream.Every(time.Hour))) },
			job.Guest(), job.Resume(dir), job.Logger(log))
		cancel()
		wantError(t, err, job.ErrStopped)
	}
}

func TestServiceTellsThatItsFolderIsGone(t *testing.T) {
	var log transcript
	dir := t.TempDir() + "/state"
	quiet := slog.New(drops.WarningsOnly(slog.NewTextHandler(&log, nil))) // as without job.Logger
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	ready, ended := make(chan *job.Running, 1), make(chan error, 1)
	go func() {
		build := func(env *stream.Env) { shop(env.Checkpointing(stream.Every(50 * time.Millisecond))) }
		_, err := job.Execute(ctx, "shop", build, job.Guest(), job.Resume(dir), job.Logger(quiet),
			job.OnReady(func(r *job.Running) { ready <- r }))
		ended <- err
	}()
	orders, _ := openShop(t, (<-ready).Client())
	must(orders.Send(ctx, order{"1", "ann", 1}))
	wantError(t, os.Rename(dir, dir+".away"), nil)
	eventually(t, "a warning", func() bool { return strings.Contains(log.String(), "folder of checkpoints is gone") })
	stop()
	wantText(t, <-ended, "its state was not saved")
}

func TestStartWithoutTheDirectoryIsRefusedUntilItIsBack(t *testing.T) {
	dir := t.TempDir() + "/state"
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	sell(t, dir, 1)
	wantError(t, os.Rename(dir, dir+".away"), nil)
	wantText(t, launch(t, dir, shop).stop(), "the checkpoint directory "+dir+" is missing")
	wantError(t, errorOf(os.Stat(dir)), os.ErrNotExist) // Otherwise mv would put the old one into it.
	wantError(t, os.Rename(dir+".away", dir), nil)
	sell(t, dir, 2)
	wantError(t, os.RemoveAll(dir), nil)
	sell(t, dir, 1)
}

func TestJobWarnsOfWhatItCannotWriteForItsInput(t *testing.T) {
	dir := must(os.MkdirTemp("/var/tmp", "shop")) //nolint:usetesting // A temporary directory needs no note.
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	file := t.TempDir() + "/file"
	wantError(t, os.WriteFile(file, nil, 0o600), nil)
	t.Setenv("XDG_STATE_HOME", file)
	g := start(t, dir, shop)
	orders, _ := openShop(t, g.Client())
	must(orders.Send(t.Context(), order{"1", "ann", 1}))
	id := strings.Split(request(g.Dashboard(), "GET", "/jobs", ""), `"id":"`)[1][:32]
	explain := func() string { return request(g.Dashboard(), "GET", "/jobs/"+id+"/explain", "") }
	wantText(t, explain(), "would not notice a missing mount")

	wantError(t, os.WriteFile(dir+"/_input-orders/1000000", []byte("{"), 0o600), nil)
	must(orders.Send(t.Context(), order{"2", "ann", 1}))
	eventually(t, "a warning", func() bool { return strings.Contains(explain(), "_input-orders, or delete it") })
}

func TestDanglingFolderOfAnInputIsExplained(t *testing.T) {
	dir := t.TempDir()
	wantError(t, os.Symlink(dir+"/nowhere", dir+"/_input-orders"), nil)
	wantText(t, launch(t, dir, shop).stop(), "a link that leads nowhere")
}

func TestSavepointOfACopyIsNotTakenForTheLastOne(t *testing.T) {
	dir, copied := t.TempDir(), t.TempDir()
	own := sell(t, dir, 1)
	t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_PATH", own)
	t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_PATH", sell(t, copied, 2))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	_, err := job.Execute(ctx, "other", func(env *stream.Env) {
		shop(env.Parallelism(2).Checkpointing(stream.Every(time.Hour)))
	}, job.Guest(), job.Resume(dir), job.OnReady(func(*job.Running) { stop() }))
	wantText(t, err, `would lose what input "orders" has acknowledged`)
}
