// Package explain answers one question: why is this job slow, behind, or not firing? Its answer is one sentence with its
// proof: vertex, subtask, metric, value, and since when.
//
// It is pure: Facts go in, a Finding comes out. What tasks measure says which vertex holds the others back: it is busy, and
// those before it wait for it. Why it does is told by a profile of that vertex alone, which the caller takes in between:
//
//	vertex, ok := explain.Bottleneck(facts)
//	facts.Samples = ... // of that vertex, if there is one
//	finding := explain.Explain(facts)
//
// A job is healthy only on evidence that input, watermark, output and checkpoints advance (progress.go). Read facts.go
// first, then explain.go. operators.go has the causes that operators report, and stacks.go classifies profile samples.
package explain
