package main

const simPackage = "./internal/testkit/sim"

// These have the seeds of the release size.
var (
	swarm     = simulation{simPackage, "TestSwarm", 1, 100}
	stops     = simulation{simPackage, "TestSwarmOfStops", 1, 100}
	snapshots = simulation{simPackage, "TestSwarmOfSnapshots", 1, 100}
	restarts  = simulation{simPackage, "TestSwarmOfRestarts", 1, 300}
	pipelines = simulation{"./connectors/netty", "TestSimulatedPipelines", 1, 200}
)

// reverted are faults that were fixed before release 0.6.0. One that no search finds stays in the table.
var reverted = []fault{
	{
		name: "a full checkpoint deletes files that the next one needs", fix: "535b6d69",
		edits:    []edit{{"runtime/checkpoint/progress.go", "own[0].Full {", "own[0].Full && !FAULT {"}},
		searches: []search{snapshots},
	},
	{
		name: "the files of a native savepoint are deleted", fix: "26e95ddc",
		edits: []edit{{
			"runtime/checkpoint/progress.go",
			"!p.kind.Savepoint() { // the files", "!p.kind.Savepoint() || FAULT { // the files",
		}},
		searches: []search{snapshots},
	},
	{
		name: "a new leader keeps tasks that have missed the latest checkpoint", fix: "ef5003c5",
		edits:    []edit{{"scheduler/takeover.go", "s.known.Run[:]) < 0", "s.known.Run[:]) < 0 && !FAULT"}},
		searches: []search{swarm},
	},
	{
		name: "a job hangs if it loses its leader and tasks during a stop", fix: "66b674ec",
		edits: []edit{{
			"runtime/checkpoint/coordinator.go", "c.steady || c.stop != nil:", "c.steady || c.stop != nil && !FAULT:",
		}},
		searches: []search{stops},
	},
	{
		name: "a region that was held back is deployed twice", fix: "83fa5511",
		edits:    []edit{{"scheduler/deploy.go", "continue // listed twice", "if !FAULT { continue } // listed twice"}},
		searches: []search{restarts},
	},
	{
		name: "a rescale overrides a stop", fix: "96c5a93f",
		edits: []edit{{
			"runtime/jobmaster/succession.go", `case m.checkpoints.core.Ending(), m.savepoints.ending != "":`,
			`case !FAULT && (m.checkpoints.core.Ending() || m.savepoints.ending != ""):`,
		}},
		searches: []search{stops},
	},
	{
		name: "a source that a new version adds loses its splits", fix: "517e4d57",
		edits: []edit{{
			"runtime/jobmaster/splits.go",
			"s.splits.StartAfter(meta.GetCheckpoint())", "if !FAULT { s.splits.StartAfter(meta.GetCheckpoint()) }",
		}},
		searches: []search{stops, swarm},
	},
	{
		name: "a publisher that fails twice refuses a new subscriber", fix: "0f7b9517",
		edits: []edit{{
			"connectors/netty/server.go", "s.waitFor > 0 || time.Now()", "s.waitFor > 0 || !FAULT && time.Now()",
		}},
		searches: []search{pipelines},
	},
	{
		name: "an election on a failing disk ends a JobManager", fix: "574b722f",
		edits: []edit{{
			"runtime/registry/node/term.go", "string(key) != termKey {", "string(key) != termKey || FAULT {",
		}},
		searches: histories("-rounds 3 -only failing-disk|full-registries|move-leader", signs{
			failure: `crash: .*panic: failed to save current term`,
		}, 1, 2, 3),
	},
	{
		name: "a sink loses what it has buffered at a checkpoint", fix: "c9d02835",
		edits: []edit{{
			"internal/engine/operators/sink.go",
			"*sinkOperator) BeforeBarrier() {", "*sinkOperator) BeforeBarrier() { if FAULT { return }",
		}},
		searches: []search{swarm},
	},
}
