package explain

import (
	"fmt"
	"time"
)

const (
	// lossy is the share of an operator's total or recent input from which dropped records are reported.
	lossy = 0.01
	// deadLetterShare is that threshold for dead letters. It is higher, since a job that reads them expects some.
	deadLetterShare = 0.5
	// backlog is the minimum lag, measured as the time needed to read it, from which a growing lag is reported.
	backlog = 5 * time.Second
	// A model that answers no call is reported after failingModel if calls fail, and otherwise after slowModel.
	failingModel, slowModel = 2 * time.Second, 10 * time.Second
)

// eachOperator returns the first finding of check on any operator, and fills in its Vertex and Subtask.
func (f *Facts) eachOperator(check func(v *Vertex, op *Operator) (Finding, bool)) (Finding, bool) {
	for i := range f.Vertices {
		v := &f.Vertices[i]
		for k := range v.Operators {
			if found, ok := check(v, &v.Operators[k]); ok {
				found.Vertex, found.Subtask = i, -1
				found.Since = f.orStart(found.Since)
				return found, true
			}
		}
	}
	return Finding{}, false
}

// inputAt returns when any subtask of the vertex last read a record, or 0 if none has.
func (v *Vertex) inputAt() (at int64) {
	for _, t := range v.Subtasks {
		at = max(at, t.InputAt)
	}
	return at
}

// dropping explains results that are wrong because records are missing from them.
func dropping(f *Facts) (Finding, bool) {
	return f.eachOperator(func(v *Vertex, op *Operator) (Finding, bool) {
		serious := func(total, rate float64) bool { return total > 0 && total >= lossy*op.In || rate > lossy*op.InRate }
		found, what := Finding{Cause: LateRecords, Metric: "numLateRecordsDropped", Value: op.Late}, "as late"
		if !serious(op.Late, op.LateRate) {
			found, what = Finding{Cause: SkippedRecords, Metric: "numRecordsSkipped", Value: op.Skipped}, "after errors"
			if !serious(op.Skipped, op.SkippedRate) {
				return Finding{}, false
			}
		}
		found.Sentence = fmt.Sprintf("%s has dropped %.0f of %s %s", op.Name, found.Value,
			records(max(op.In, found.Value)), what)
		if op.DropCause != "" {
			found.Sentence += "; likely cause: " + op.DropCause
		}
		found.Sentence += "."
		w, _ := v.watermark()
		if found.Cause == LateRecords && w != maxWatermark && w > f.Now+time.Minute.Milliseconds() {
			found.Sentence += " Checkpoints keep its watermark of " + clock(w) + ", so records are late until then. " +
				"If its input can be read again, which pushed records cannot, start the corrected job from an " +
				"earlier savepoint, which repeats the output since then, or refill it if it is SQL."
		}
		return found, true
	})
}

// rejecting explains missing output when most records become dead letters.
func rejecting(f *Facts) (Finding, bool) {
	return f.eachOperator(func(_ *Vertex, op *Operator) (Finding, bool) {
		found := Finding{Cause: DeadLetters, Metric: "numDeadLetters", Value: op.DeadLetters}
		switch {
		case op.DeadLetters > 0 && op.DeadLetters >= deadLetterShare*op.In:
			found.Sentence = fmt.Sprintf("%s has failed on %.0f of %s", op.Name, op.DeadLetters,
				records(max(op.In, op.DeadLetters)))
		case op.DeadLetterRate > 0 && op.DeadLetterRate >= deadLetterShare*op.InRate:
			found.Sentence = fmt.Sprintf("%s now fails on %s of its records", op.Name,
				percent(op.DeadLetterRate/max(op.InRate, op.DeadLetterRate)))
		default:
			return Finding{}, false
		}
		found.Sentence += ", which become dead letters and give no results. Each letter has its error, and the " +
			"log has the first ones."
		return found, true
	})
}

// checkpointsOff explains a sink that receives records, but never commits them.
func checkpointsOff(f *Facts) (Finding, bool) {
	return f.eachOperator(func(_ *Vertex, op *Operator) (Finding, bool) {
		if !op.NeedsCheckpoints || op.In == 0 {
			return Finding{}, false
		}
		return Finding{Cause: CheckpointsOff, Metric: "needsCheckpoints", Value: 1, Sentence: fmt.Sprintf(
			"%s has received %s, but has committed none because checkpoints are off: set "+
				"execution.checkpointing.interval.", op.Name, records(op.In))}, true
	})
}

// silentModel explains rows that wait for a remote model.
func silentModel(f *Facts) (Finding, bool) {
	return f.eachOperator(func(_ *Vertex, op *Operator) (Finding, bool) {
		silence := time.Duration(op.ModelSilence) * time.Millisecond
		cause, why := SlowModel, "its server is slow or hangs"
		if op.FailingModelCalls > 0 && silence >= failingModel {
			cause, why = UnreachableModel, "calls fail and are retried. Check its endpoint and server; `flink-go logs` "+
				"has the error"
		} else if silence < slowModel {
			return Finding{}, false
		}
		return Finding{
			Cause: cause, Metric: "modelSilenceTime", Value: float64(op.ModelSilence), Since: f.Now - op.ModelSilence,
			Sentence: fmt.Sprintf("%s has had no answer from its model for %s: %s.", op.Name, silence.Round(time.Second), why),
		}, true
	})
}

// publisher explains a subscriber that is not connected to the job that publishes its topic.
func publisher(f *Facts) (Finding, bool) {
	return f.eachOperator(func(v *Vertex, op *Operator) (Finding, bool) {
		s := op.Subscription
		if s == nil || s.Connected {
			return Finding{}, false
		}
		at := v.inputAt()
		found := Finding{Cause: MissingPublisher, Metric: "pipeline.topic.connections", Since: at}
		why := fmt.Sprintf("it is not connected to its publisher %s; check that job and the network", s.Publisher)
		switch {
		case s.Publisher == "" && at == 0:
			why = "no job publishes it; start the publisher, or check the name with `flink-go topics`"
		case s.Publisher == "":
			why = "its publisher is gone; restore that job from its latest checkpoint or savepoint"
		case s.PublisherState != "":
			why = fmt.Sprintf("its publisher %s is gone (%s)", s.Publisher, s.PublisherState)
		}
		found.Sentence = fmt.Sprintf("%s has read nothing from topic %q %s: %s.", op.Name, s.Topic, f.since(at), why)
		if at > 0 && f.ago(at) < idleAfter { // Other connections may still deliver records.
			found.Sentence = fmt.Sprintf("%s cannot read all of topic %q: %s.", op.Name, s.Topic, why)
		}
		return found, true
	})
}

// pipelineBuffer explains a publisher that waits for its subscribers.
func pipelineBuffer(f *Facts) (Finding, bool) {
	return f.eachOperator(func(v *Vertex, op *Operator) (Finding, bool) {
		p := op.Publication
		switch {
		case p == nil:
		case p.Full:
			why := "it keeps records until a checkpoint of this job covers them"
			if p.Subscriber != "" && p.Connected {
				why = "subscriber " + p.Subscriber + " is slow or does not complete checkpoints. Check that job, or raise " +
					"nettyconnector.buffer.disk"
			} else if p.Subscriber != "" {
				why = "subscriber " + p.Subscriber + " is disconnected. Restart it, or remove it with `flink-go topics forget`"
			}
			return Finding{Cause: PipelineBufferFull, Metric: "pipeline.topic.bufferFull", Value: 1, Since: v.inputAt(),
				Sentence: fmt.Sprintf("The pipeline buffer of topic %q is full (%.1f MB), so the job is paused: %s.",
					p.Topic, p.Bytes/1e6, why)}, true
		case p.Awaited > 0:
			return Finding{Cause: MissingSubscriber, Metric: "pipeline.topic.awaitedSubscribers", Value: float64(p.Awaited),
				Sentence: fmt.Sprintf("Topic %q is not published until %d more of the subscribers that netty.WaitFor "+
					"requires have connected.", p.Topic, p.Awaited)}, true
		}
		return Finding{}, false
	})
}

// lagging explains a source whose input grows faster than it is read, such as a Kafka topic.
func lagging(f *Facts) (Finding, bool) {
	return f.eachOperator(func(_ *Vertex, op *Operator) (Finding, bool) {
		if op.PendingGrowth <= 0 || op.Pending <= 0 || op.Pending < backlog.Seconds()*op.InRate {
			return Finding{}, false
		}
		growing := time.Duration(min(op.Pending/op.PendingGrowth, f.ago(f.started()).Seconds()) * float64(time.Second))
		return Finding{Cause: GrowingLag, Metric: "pendingRecords", Value: op.Pending, Since: f.Now - growing.Milliseconds(),
			Sentence: fmt.Sprintf("The lag of %s is growing: it is %s behind, reads %s and falls behind by %s.",
				op.Name, records(op.Pending), perSecond(op.InRate), perSecond(op.PendingGrowth))}, true
	})
}
