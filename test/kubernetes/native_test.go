//go:build e2e

package kubernetes

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/internal/testkit/stagedjob"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

func TestPerJobClusterIsExactlyOnce(t *testing.T) {
	t.Parallel()
	c := newNamespace(t).perJob("proof")
	job := c.outcome("run", "-d", binary("counter"), "-out", c.url("out")).Job
	c.awaitTasks("output", 1)

	before := c.tasks()
	c.kill(c.pods("taskmanager")[0])
	c.awaitTasks("output after the loss of the TaskManager", before+1)
	c.awaitCheckpoint(job)

	// The new JobManager has another address and an empty disk, and may overlap with the old one.
	before = c.tasks()
	old := c.pods("jobmanager")[0]
	c.kill(old)
	c.kubectl("delete", old, "--force")
	c.awaitCheckpoint(job)
	c.checkNoRestart(before)

	c.flinkGo("rescale", "-p", "2", job)
	c.awaitTasks("output after the rescale", before+2)
	c.awaitCheckpoint(job)

	_, err := c.try(c.args("stop", "-p", "/tmp/savepoints", job)...)
	c.check(contains(fmt.Sprint(err), "/tmp/savepoints is inside a container"))
	savepoint := c.outcome("stop", job).Savepoint
	c.await("the end of the cluster", c.leftovers)
	c.check(contains(c.flinkGo("list", "-a"), job+" : counter (FINISHED)"))
	c.check(contains(c.flinkGo("explain", "counter"), "run -s "+savepoint))

	count := c.beyondOutput()
	c.flinkGo("run", "-s", savepoint, binary("counter"), "-out", c.url("out"), "-count", strconv.FormatUint(count, 10))
	c.checkExact(count)
	c.check(c.leftovers())
	if left := c.files("checkpoints"); !slices.Equal(left, c.files("checkpoints/archive")) {
		t.Errorf("left in the checkpoint directory: %v", left)
	}
}

func TestSessionCluster(t *testing.T) {
	t.Parallel()
	c := newNamespace(t).session("shared")
	c.configure(map[string]string{"kubernetes.config.file": c.grant(launchRules + rbacRule + forwardRule)})
	c.apply(`{apiVersion: v1, kind: Secret, metadata: {name: words, labels: {fixture: "yes"}},
  stringData: {hello: $(HOME)-salut}}`)
	template := c.write("pod.yaml", `{apiVersion: v1, kind: Pod, metadata: {labels: {team: data}}}`)
	c.flinkGo("cluster start", append(stagedjob.ClusterFlags(),
		"-D", "kubernetes.pod-template-file.taskmanager="+template, "-D", "kubernetes.secrets=words:/words",
		"-D", "kubernetes.env.secretKeyRef=env:GREETING,secret:words,key:hello",
		"-D", "sql-gateway.postgres.port=5432")...)
	if pods := c.pods("taskmanager"); len(pods) > 0 {
		t.Errorf("a session without jobs has TaskManagers: %v", pods)
	}
	_, err := c.try(c.args("cluster start")...)
	c.check(contains(fmt.Sprint(err), "already exists"))

	_, err = c.try(c.args("run", "-d", "-D", "execution.checkpointing.dir=/tmp/checkpoints", binary("counter"))...)
	c.check(contains(fmt.Sprint(err), "/tmp/checkpoints is inside a container"))

	job := c.outcome("run", "-d",
		"-D", "execution.checkpointing.externalized-checkpoint-retention=RETAIN_ON_CANCELLATION",
		binary("counter")).Job
	c.await("output in kubectl logs", func() error {
		logs, _ := c.try("kubectl", "-n", c.name, "logs", "-l", "team=data", "--tail=-1")
		return contains(logs, "record 0 ", "$(HOME)-salut")
	})
	c.check(contains(c.flinkGo("list"), job))

	service := c.kubectl("get", "service", "shared-rest", "-o", "jsonpath={.spec.clusterIP}")
	c.await("a refusal of REST without a token", func() error {
		code, _ := c.try("curl", "-sk", "-m", "10", "-o", "/dev/null", "-w", "%{http_code}", "https://"+service+":8081/jobs")
		return contains(code, "401")
	})
	if can, _ := c.try("kubectl", "-n", c.name, "auth", "can-i", "get", "secrets",
		"--as", "system:serviceaccount:"+c.name+":shared-jobmanager"); strings.TrimSpace(can) != "no" {
		t.Errorf("can the JobManager read Secrets? %s", can)
	}

	c.awaitCheckpoint(job)
	c.flinkGo("cancel", job)
	c.checkPsql(service)
	c.checkStagedJob()
	c.await("the release of the idle TaskManager", func() error {
		if pods := c.pods("taskmanager"); len(pods) > 0 {
			return fmt.Errorf("there are still %v", pods)
		}
		return nil
	})
	c.flinkGo("cluster stop")
	c.check(c.leftovers())
	kept := c.files("checkpoints/" + job)
	if !slices.ContainsFunc(kept, func(f string) bool { return filepath.Base(f) == "_metadata" }) {
		t.Errorf("the retained checkpoint is gone; there are only %v", kept)
	}
	_, err = c.try(c.args("list")...)
	c.check(contains(fmt.Sprint(err), "there is none in namespace "+c.name))
	c.check(contains(c.flinkGo("explain", job), "CANCELED", "run -s "+c.url("checkpoints/"+job+"/chk-")))
}

// checkPsql follows docs/postgres-clients.md. Its table takes the slot of the job that has just ended.
func (c cluster) checkPsql(service string) {
	if _, err := exec.LookPath("psql"); err != nil {
		prereq.Missing(c.t, "psql: run test/e2e/servers/postgres.sh install")
	}
	credential := func(name string) string {
		return c.kubectl("get", "secret", c.id+"-client", "-o", `go-template={{index .data "`+name+`" | base64decode}}`)
	}
	psql := []string{"psql", "-XA", "-v", "ON_ERROR_STOP=1", fmt.Sprintf(
		"host=%s-rest hostaddr=%s user=ann sslmode=verify-full sslrootcert=%s password=%s",
		c.id, service, c.write("ca.pem", credential("ca.pem")), strings.TrimSpace(credential("rest.token")))}
	c.run(append(psql, "-c", `
		CREATE TABLE ticks (n INT) WITH ('connector' = 'datagen', 'rows-per-second' = '10',
			'fields.n.min' = '0', 'fields.n.max' = '1');
		CREATE VIEW orders AS SELECT CAST(IF(n = 0, 'ann', 'bob') AS STRING) AS usr, n AS amount FROM ticks;
		CREATE MATERIALIZED TABLE totals AS SELECT usr, SUM(amount) AS total FROM orders GROUP BY usr`)...)
	c.await("a row in psql", func() error {
		out, err := c.try(append(psql, "-c", "SELECT * FROM totals WHERE usr = 'ann'")...)
		return errors.Join(err, contains(out, "usr|total\nann|0\n(1 row)"))
	})
	c.run(append(psql, "-c", "DROP MATERIALIZED TABLE totals")...)
}

func (c cluster) checkStagedJob() {
	folder, err := storage.NewRegistry(nil).Open(c.t.Context(), c.path("staged"))
	c.check(err)
	run := c.start(c.args("run", "-D", "execution.checkpointing.interval=0",
		binary("counter"), "-staged", c.url("staged"))...)
	stagedjob.Check(c.t, stagedjob.Cluster{
		Folder:       folder,
		TaskManagers: func() []string { return c.pods("taskmanager") },
		Await: func(what string, ok func() bool) {
			c.await("the "+what, func() error {
				if ok() {
					return nil
				}
				return errors.New("the client says: " + run.String())
			})
		},
		Wait: func() {
			if err := run.wait(); err != nil {
				c.t.Fatalf("%v\n%s", err, run)
			}
		},
	})
}
