//go:build e2e

package kubernetes

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

// values are those that every release in a test needs.
func (n *namespace) values(jobManagers, taskManagers int) map[string]any {
	small := map[string]any{"requests": map[string]string{"cpu": "20m", "memory": "64Mi"}}
	return map[string]any{
		"config": n.commonConfig(),
		"jobManager": map[string]any{
			"replicas": jobManagers, "resources": small, "storage": map[string]string{"className": n.name},
		},
		"taskManager": map[string]any{"replicas": taskManagers, "resources": small},
	}
}

// provideVolumes stands in for a storage provisioner.
func (n *namespace) provideVolumes(count int) {
	n.t.Helper()
	manifest := ""
	for i := range count {
		name := fmt.Sprintf("%s-%d", n.name, i)
		dir := filepath.Join(shared.dir, "volumes", name)
		n.check(os.MkdirAll(dir, 0o700))
		manifest += fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s}, spec: {
  storageClassName: %s, capacity: {storage: 2Gi}, accessModes: [ReadWriteOnce], local: {path: %q},
  nodeAffinity: {required: {
    nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
---
`, name, n.name, dir)
	}
	n.apply(manifest)
}

// install installs or upgrades the chart, and waits for its JobManagers.
func (c cluster) install(values map[string]any) {
	c.t.Helper()
	c.run("helm", "upgrade", "--install", "-n", c.name, "-f", c.write("values.json", c.json(values)),
		c.id, chart)
	c.kubectl("rollout", "status", "statefulset/"+c.id+"-jobmanager", "--timeout", patience.String())
}

func TestHelmApplicationSurvivesRollingRestarts(t *testing.T) {
	t.Parallel()
	c := newNamespace(t).session("app")
	c.provideVolumes(3)
	c.check(loadCounterImage())
	values := c.values(3, 1)
	values["image"] = map[string]string{"ref": counterImage}
	application := map[string]any{"program": counterInImage, "args": []string{"-out", c.url("out")}}
	values["application"] = application
	c.install(values)
	c.awaitTasks("output", 1)

	// An upgrade restarts the JobManagers one by one, and must keep their certificates. This version lacks the
	// job's state, so it is refused.
	before := c.kubectl("get", "pods", "-l", c.selector("jobmanager"), "-o", "jsonpath={.items[0].metadata.uid}")
	application["args"] = []string{"-publish", "numbers"}
	_, err := c.try("helm", "upgrade", "--reuse-values", "-n", c.name, "-f", c.write("values.json", c.json(values)),
		c.id, chart)
	c.check(contains(fmt.Sprint(err), "post-upgrade hooks failed"))
	c.check(contains(c.kubectl("logs", "job/app-upgrade"), "keeps its previous version", `uid "count"`))
	c.kubectl("rollout", "status", "statefulset/app-jobmanager", "--timeout", patience.String())
	if c.kubectl("get", "pods", "-l", c.selector("jobmanager"), "-o", "jsonpath={.items[0].metadata.uid}") == before {
		t.Fatal("the upgrade did not restart the JobManagers")
	}
	_, err = c.try(c.args("cluster stop")...)
	c.check(contains(fmt.Sprint(err), "use helm uninstall"))
	var list struct{ Jobs []struct{ JID string } }
	c.await("a list of the jobs", func() error {
		out, err := c.try(c.args("list", "-a", "--json")...)
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(out), &list)
	})
	if len(list.Jobs) != 1 {
		t.Fatalf("jobs %v, want one", list.Jobs)
	}
	job := list.Jobs[0].JID
	c.awaitCheckpoint(job)
	c.checkNoRestart(1)

	// All pods are replaced and the job changes, in one restart.
	application["args"] = []string{"-out", c.url("out"), "-count", "1000000"}
	values["env"] = []map[string]string{{"name": "RELEASE", "value": "3"}}
	c.install(values)
	c.kubectl("rollout", "status", "deployment/app-taskmanager", "--timeout", patience.String())
	c.await("the end of the old TaskManager", func() error {
		if pods := c.pods("taskmanager"); len(pods) > 1 {
			return fmt.Errorf("there are %v", pods)
		}
		return nil
	})
	c.awaitCheckpoint(job)
	c.checkNoRestart(2)

	c.kubectl("rollout", "restart", "deployment/app-taskmanager")
	c.awaitTasks("output of the new TaskManager", 3)
	c.awaitCheckpoint(job)
	for dir, why := range map[string]string{"/tmp": "is inside a container", "/var/lib/flink-go": "is not shared"} {
		_, err = c.try(c.args("stop", "-p", dir, job)...)
		c.check(contains(fmt.Sprint(err), why))
	}
	savepoint := c.outcome("stop", job).Savepoint
	count := c.beyondOutput()
	c.flinkGo("run", "-s", savepoint, binary("counter"), "-out", c.url("out"), "-count", strconv.FormatUint(count, 10))
	c.checkExact(count)
}

func TestPipelineBetweenPerJobClusters(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.provideVolumes(1)
	n.session("registry").install(n.values(1, 0))
	run := func(id string, args ...string) *process {
		return n.start(n.perJob(id).args("run", append([]string{
			"-D", "nettyconnector.registerserver.address=registry-rest:8081",
			"-D", "kubernetes.secrets=registry-client:/registry",
			"-D", "nettyconnector.registerserver.token-file=/registry/rest.token",
			"-D", "nettyconnector.registerserver.truststore=/registry/ca.pem", binary("counter"),
		}, args...)...)...)
	}
	for _, p := range []*process{
		run("publisher", "-publish", "numbers", "-count", "100"),
		run("subscriber", "-subscribe", "numbers", "-out", n.url("out")),
	} {
		if err := p.wait(); err != nil {
			t.Fatalf("%v\n%s", err, p)
		}
	}
	n.checkExact(100)
	n.run("helm", "uninstall", "-n", n.name, "registry")
	n.await("the end of all three clusters", n.leftovers)
}

func TestHelmLetsTaskManagersHandOff(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	for timeout, seconds := range map[string]string{`"2 min"`: "150", "1200000": "1230", `"500ms"`: "45"} {
		objects := n.run("helm", "template", "r", chart, "-s", "templates/taskmanager.yaml",
			"--set", "taskManager.replicas=2", "--set-json", `config={"taskmanager.handoff-timeout":`+timeout+"}")
		n.check(contains(objects, "terminationGracePeriodSeconds: "+seconds+"\n"))
		n.check(contains(objects, "kind: PodDisruptionBudget"))
	}
}
