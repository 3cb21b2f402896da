// Package staging decides whether a batch job runs stage by stage, or with all its tasks at once.
//
// A program proposes stages, but cannot know how it will be submitted. The Dispatcher calls Resolve once for each graph
// that it accepts, and stores the result. From then on graph.JobConfig.Staged is a fact, which everything else only
// reads. A client calls Resolve too if it checks a graph against state beforehand.
package staging

import "github.com/flink-go/flink-go/graph"

// Submission is what a program does not know when it builds its graph.
type Submission struct {
	ClusterCheckpoints bool            // the cluster has a checkpoint interval for jobs that set none
	Restores           bool            // the job starts from a checkpoint or savepoint
	Replaces           *graph.JobGraph // the running graph, in an upgrade or rescale
}

// Resolve returns the graph that runs. Checkpoints need all tasks at once, so they turn off the stages that the program
// has only by default.
func Resolve(job *graph.JobGraph, s Submission) *graph.JobGraph {
	checkpoints := s.ClusterCheckpoints && job.Config.Checkpointing.Interval == 0
	// A job without stages may have committed output, so its successor has to resume from a checkpoint.
	resumes := s.Replaces != nil && !s.Replaces.Config.Staged()
	if checkpoints || resumes || s.Restores {
		return job.Unstaged()
	}
	return job
}

// Follow applies the decision in a resolved graph to the operators that a process has built from the same program.
func Follow(built *graph.Compiled, resolved *graph.JobGraph) *graph.Compiled {
	if resolved.Config.Staged() {
		return built
	}
	return built.Unstaged()
}
