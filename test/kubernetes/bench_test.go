//go:build e2e

package kubernetes

import (
	"encoding/json"
	"regexp"
	"testing"
	"time"
)

// BenchmarkPerJob measures an attached per-job cluster with recovery data and checkpoints in S3. Run it with
// -benchtime 5x. The times end when the client prints a record.
func BenchmarkPerJob(b *testing.B) {
	c := newNamespace(b).perJob("bench")
	task := regexp.MustCompile(`of task (\w+) `)
	var launch, recovery time.Duration
	var workingSet uint64
	for b.Loop() {
		began := time.Now()
		run := c.start(c.args("run", binary("counter"))...)
		awaitOtherTask := func(than string) string {
			for deadline := time.Now().Add(patience); time.Now().Before(deadline); <-time.After(10 * time.Millisecond) {
				if all := task.FindAllStringSubmatch(run.String(), -1); len(all) > 0 && all[len(all)-1][1] != than {
					return all[len(all)-1][1]
				}
			}
			b.Fatalf("no new output:\n%s", run)
			return ""
		}
		first := awaitOtherTask("")
		launch += time.Since(began)

		<-time.After(20 * time.Second) // the kubelet samples memory every 10 to 15 s
		workingSet += c.workingSet()

		c.kill(c.pods("taskmanager")[0])
		began = time.Now()
		awaitOtherTask(first)
		recovery += time.Since(began)

		c.flinkGo("cancel", "counter")
		_ = run.wait() // it reports the cancellation
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(launch.Seconds()/float64(b.N), "s-to-first-record")
	b.ReportMetric(recovery.Seconds()/float64(b.N), "s-to-recover")
	b.ReportMetric(float64(workingSet>>20)/float64(b.N), "MiB")
}

// workingSet is the memory of the namespace's pods, as kubectl top reports it.
func (n *namespace) workingSet() (bytes uint64) {
	var summary struct {
		Pods []struct {
			PodRef struct{ Namespace string }
			Memory struct{ WorkingSetBytes uint64 }
		}
	}
	out := n.kubectl("get", "--raw", "/api/v1/nodes/node1/proxy/stats/summary?only_cpu_and_memory=true")
	n.check(json.Unmarshal([]byte(out), &summary))
	for _, pod := range summary.Pods {
		if pod.PodRef.Namespace == n.name {
			bytes += pod.Memory.WorkingSetBytes
		}
	}
	return bytes
}
