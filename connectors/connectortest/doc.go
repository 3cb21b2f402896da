// Package connectortest is the conformance kit for connector authors. It runs a source or a sink through checkpoints,
// crashes, restores and rescales without a cluster, and checks that no record is lost or repeated.
//
// All subtasks run on the test's goroutine, and processing time moves only when a reader waits for it.
package connectortest
