package web

import (
	"net/http"

	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// routes lists the whole API, with the minimum role for each route. The first match wins, so fixed paths must precede
// those with parameters.
func (s *Server) routes() []route {
	const (
		get    = http.MethodGet
		post   = http.MethodPost
		patch  = http.MethodPatch
		put    = http.MethodPut
		remove = http.MethodDelete

		job    = "/jobs/:jobid"
		vertex = job + "/vertices/:vertexid"
		tm     = "/taskmanagers/:taskmanagerid"
	)
	return append([]route{
		{get, "/", s.file("index.html"), anyRole},
		{get, "/index.html", s.file("index.html"), anyRole},
		{get, "/index.css", s.file("index.css"), anyRole},
		{get, "/app.js", s.file("app.js"), anyRole},
		{get, "/editor.js", s.file("editor.js"), anyRole},
		{get, "/icon.svg", s.file("icon.svg"), anyRole},

		{get, "/overview", s.overview, anyRole},
		{get, "/config", s.config, anyRole},
		{get, "/openapi", s.openAPI, Viewer},
		{remove, "/cluster", s.shutDown, Admin},
		{get, "/application", s.application, Viewer},
		{get, "/datasets", s.dataSets, Viewer},

		{get, "/jobs", s.listJobs, Viewer},
		{post, "/jobs", s.submit, Submitter},
		{get, "/jobs/overview", s.jobsOverview, anyRole},
		{get, "/jobs/metrics", s.jobsMetrics, Viewer},
		{get, "/jobs/health", s.jobsHealth, anyRole},
		{get, job, s.job, Viewer},
		{patch, job, s.cancel, Submitter},
		{get, job + "/yarn-cancel", s.cancelByGet, Submitter},
		{get, job + "/yarn-stop", s.stopGone, Viewer},
		{get, job + "/status", s.jobStatus, Viewer},
		{get, job + "/progress", s.progress, Viewer},
		{get, job + "/explain", s.explain, Viewer},
		{get, job + "/mirror", s.mirror, Viewer},
		{post, job + "/mirror", s.mirror, Submitter},
		{get, job + "/history", s.jobHistory, Viewer},
		{get, job + "/changes", s.jobChanges, Viewer},
		{get, job + "/operators", s.operators, Viewer},
		{get, job + "/logs", s.jobLogs, Viewer},
		{get, job + "/watermarks", s.jobWatermarks, Viewer},
		{get, job + "/execution-result", s.executionResult, Viewer},
		{get, job + "/plan", s.plan, Viewer},
		{get, job + "/config", s.jobConfig, Viewer},
		{get, job + "/exceptions", s.exceptions, Viewer},
		{get, job + "/accumulators", s.jobAccumulators, Viewer},
		{get, job + "/warnings", s.jobWarnings, Viewer},
		{get, job + "/metrics", s.jobMetrics, Viewer},
		{get, job + "/checkpoints", s.checkpoints, Viewer},
		{post, job + "/checkpoints", s.triggerCheckpoint, Submitter},
		{get, job + "/checkpoints/config", s.checkpointConfig, Viewer},
		{get, job + "/checkpoints/details/:checkpointid", s.checkpointDetails, Viewer},
		{get, job + "/checkpoints/details/:checkpointid/subtasks/:vertexid", s.checkpointSubtasks, Viewer},
		{get, job + "/checkpoints/:triggerid", s.checkpointOperation, Viewer},
		{post, job + "/savepoints", s.triggerSavepoint, Submitter},
		{get, job + "/savepoints/:triggerid", s.savepointOperation, Viewer},
		{post, job + "/stop", s.triggerStop, Submitter},
		{patch, job + "/clientHeartbeat", s.clientHeartbeat, Submitter},
		{patch, job + "/rescaling", s.rescale, Submitter},
		{get, job + "/rescaling/:triggerid", s.rescalingOperation, Viewer},
		{post, job + "/upgrades", s.upgrade, Submitter},
		{post, job + "/rollback", s.rollback, Submitter},
		{post, job + "/rollback/check", s.checkRollback, Submitter},
		{get, job + "/upgrades/:triggerid", s.upgradeOperation, Viewer},
		{get, job + "/versions", s.versions, Viewer},
		// a submitter could read the arguments through an upgrade anyway
		{get, job + "/program", s.jobProgram, Submitter},
		{get, job + "/script", s.jobScript, Viewer},
		{post, job + "/script", s.upgradeScript, Submitter},
		{post, job + "/script/check", s.checkUpgrade, Submitter},
		{get, job + "/rows", s.queryRows, Submitter},
		{get, job + "/resource-requirements", s.requirements, Viewer},
		{put, job + "/resource-requirements", s.changeRequirements, Submitter},
		{get, job + "/jobmanager/config", s.jobManagerConfigOfJob, Viewer},
		{get, job + "/jobmanager/environment", s.environmentOfJob, Viewer},
		{get, job + "/jobmanager/log-url", s.jobManagerLogURL, Viewer},
		{get, job + "/taskmanagers/:taskmanagerid/log-url", s.taskManagerLogURL, Viewer},

		{get, vertex, s.vertex, Viewer},
		{get, vertex + "/accumulators", s.vertexAccumulators, Viewer},
		{get, vertex + "/backpressure", s.backpressure, Viewer},
		{get, vertex + "/flamegraph", s.flameGraph, Admin},
		{get, vertex + "/history", s.vertexHistory, Viewer},
		{get, vertex + "/jm-operator-metrics", s.noMetrics, Viewer},
		{get, vertex + "/metrics", s.vertexMetrics, Viewer},
		{get, vertex + "/records", s.records, Submitter}, // a submitter could read the records with a program anyway
		{get, vertex + "/rescaling", s.vertexScaling, Viewer},
		{patch, vertex + "/rescaling", s.rescaleVertex, Submitter},
		{get, vertex + "/subtasks/accumulators", s.subtasksAccumulators, Viewer},
		{get, vertex + "/subtasks/metrics", s.subtasksMetrics, Viewer},
		{get, vertex + "/subtasks/:subtaskindex", s.subtask, Viewer},
		{get, vertex + "/subtasks/:subtaskindex/metrics", s.subtaskMetrics, Viewer},
		{get, vertex + "/subtasks/:subtaskindex/attempts/:attempt", s.attempt, Viewer},
		{get, vertex + "/subtasks/:subtaskindex/attempts/:attempt/accumulators", s.attemptAccumulators, Viewer},
		{get, vertex + "/subtasktimes", s.subtaskTimes, Viewer},
		{get, vertex + "/taskmanagers", s.vertexTaskManagers, Viewer},
		{get, vertex + "/watermarks", s.watermarks, Viewer},

		{post, "/savepoint-disposal", s.disposeSavepoint, Submitter},
		{get, "/savepoint-disposal/:triggerid", s.disposalOperation, Viewer},

		{get, "/blobs/:key", s.blob, Viewer},
		{get, "/jars", s.listJars, Viewer},
		{post, "/jars/upload", s.uploadJar, Submitter},
		{remove, "/jars/:jarid", s.deleteJar, Submitter},
		{get, "/jars/:jarid/plan", s.planJar, Submitter},
		{post, "/jars/:jarid/plan", s.planJar, Submitter},
		{post, "/jars/:jarid/run", s.runJar, Submitter},

		{get, "/jobmanager/config", s.jobManagerConfig, Viewer},
		{get, "/jobmanager/environment", s.environment, Viewer},
		{get, "/jobmanager/metrics", s.jobManagerMetrics, Viewer},
		{get, "/jobmanager/history", s.jobManagerHistory, Viewer},
		{get, "/jobmanager/logs", s.jobManagerLogs, Viewer},
		{get, "/jobmanager/log", s.jobManagerLog, Viewer},
		{get, "/jobmanager/stdout", s.jobManagerStdout, Viewer},
		{get, "/jobmanager/logs/:filename", s.jobManagerLogFile, Viewer},
		{get, "/jobmanager/thread-dump", s.jobManagerThreadDump, Admin},
		{get, "/jobmanager/profile", s.jobManagerProfile, Admin},

		{get, "/catalog", s.listCatalog, anyRole},
		{get, "/sql/endpoint", s.sqlEndpoint, anyRole},
		{post, "/catalog", s.changeCatalog, Submitter},
		{get, "/catalog/stored", s.storedCatalog, Querier},
		{get, "/topics", s.topics, anyRole},
		{get, "/topics/:topic", s.topic, anyRole},
		{remove, "/topics/:topic/subscribers/:subscriber", s.forgetSubscriber, Submitter},
		{get, "/services", s.listServices, anyRole},
		{get, "/views", s.listViews, anyRole},
		{get, "/views/:view", s.readView, Querier},
		{get, "/views/:view/location", s.serviceLocation(servicewire.View), Querier},
		{get, "/inputs/:input/location", s.serviceLocation(servicewire.Input), Submitter},
		{get, "/registry", s.registryState, Viewer},
		{get, "/registry/entries", s.registryEntries, Viewer},
		{get, "/registry/topics", s.topicEntries, Submitter}, // includes the secrets of topics
		{post, "/registry/topics", s.commitTopics, Submitter},
		{post, "/registry/topics/check", s.checkTopics, Submitter},
		{get, "/registry/members", s.registryMembers, Viewer},
		{post, "/registry/members", s.addMember, Admin},
		{put, "/registry/members/:memberid", s.replaceMember, Admin},
		{remove, "/registry/members/:memberid", s.removeMember, Admin},
		{post, "/registry/backup", s.backUpRegistry, Admin}, // a POST, so that it is audited
		{post, "/registry/leader", s.changeLeader, Admin},

		{get, "/slots", s.slots, Viewer},
		{get, "/taskmanagers", s.taskManagers, Viewer},
		{get, "/taskmanagers/metrics", s.taskManagersMetrics, Viewer},
		{get, tm, s.taskManager, Viewer},
		{get, tm + "/metrics", s.taskManagerMetrics, Viewer},
		{get, tm + "/history", s.taskManagerHistory, Viewer},
		{get, tm + "/workers", s.workers, Viewer},
		{get, tm + "/drain", s.drain, Viewer},
		{post, tm + "/drain", s.changeDrain, Admin},
		{remove, tm + "/drain", s.changeDrain, Admin},
		{get, tm + "/logs", s.taskManagerLogs, Viewer},
		{get, tm + "/log", s.taskManagerLog, Viewer},
		{get, tm + "/stdout", s.taskManagerStdout, Viewer},
		{get, tm + "/logs/:filename", s.taskManagerLogFile, Viewer},
		{get, tm + "/thread-dump", s.taskManagerThreadDump, Admin},
		{get, tm + "/profile", s.taskManagerProfile, Admin},
	}, s.gatewayRoutes()...)
}
