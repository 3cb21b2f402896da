// Command bench runs flink-go and Apache Flink on the same workloads, alternating in one run. It checks every result,
// and a run with a wrong checksum gets no figure.
//
//	go run ./bench [-flink-home DIR] [flags] WORKLOAD...
//
// WORKLOAD is a Nexmark query (q0, q1, q2, q3, q5, q5panes, q7, q8, q11, q18, q20), wordcount, latency, start, scale,
// state, failover, failover-state, backpressure, sync, restore, ha, churn or dashboard. peers/flink has the same workloads
// for Flink, and oracle defines their input and correct results. Without -flink-home only flink-go runs. Each run adds
// a JSON line to -out, and tables of medians and ratios go to standard output. docs/benchmarks.md has current figures.
//
// The workloads in Python get their clusters of both engines from `bench serve`; see serve.go.
package main
