package netty

// The metrics of both ends are in the group "pipeline", labeled with the topic. Per-subscriber metrics are in a
// subgroup of the sink's, labeled with the subscriber's name and job. The REST API reads them there (web/topics.go).

// metrics registers the sink's metrics.
func (s *NettyServer) metrics() {
	m := s.cfg.metrics
	m.Gauge("subscribers", s.gauge(func() float64 { return float64(len(s.subscribers)) }))
	m.Gauge("connections", s.gauge(func() float64 { return float64(len(s.handlers)) }))
	m.Gauge("lag", s.gauge(func() float64 {
		most := 0.0
		for _, x := range s.subscribers {
			most = max(most, s.lag(x))
		}
		return most
	}))
	m.Gauge("epoch", s.epoch((*journal).last))
	m.Gauge("finalEpoch", s.epoch(func(j *journal) uint64 { return j.final }))
	m.Gauge("bufferedMemoryBytes", s.gauge(func() float64 { return float64(s.memory) }))
	m.Gauge("bufferedDiskBytes", s.gauge(func() float64 { return float64(s.disk) }))
	m.Gauge("bufferLimitBytes", func() float64 { return float64(s.limit()) })
	m.Gauge("bufferFull", s.gauge(func() float64 { return oneIf(s.pressure.full) }))
	m.Gauge("awaitedSubscribers", s.gauge(func() float64 {
		// at least 1 while waiting, since a subscriber may be only partly connected
		return max(float64(s.waitFor-len(s.subscribers)), oneIf(s.waitFor > 0))
	}))
	m.Gauge("droppedSubscribers", func() float64 { return float64(s.dropped.Load()) })
}

// subscriberMetrics registers the sink's metrics for one subscriber. forget removes them.
func (s *NettyServer) subscriberMetrics(x *subscriber) {
	x.metrics = s.cfg.metrics.Group("subscriber", x.Name).Group("of_job", x.Job.String())
	gauge := func(metric string, value func() float64) { x.metrics.Gauge(metric, s.gauge(value)) }
	gauge("connectedSubtasks", func() float64 { return float64(len(x.connected)) })
	gauge("lag", func() float64 { return s.lag(x) })
	gauge("unacknowledged", func() float64 { return s.behind(x.consumed) })
	gauge("epoch", func() float64 { return float64(s.journals[0].epoch(x.consumed(s.journals[0]))) })
	gauge("credit", func() float64 {
		least := int64(window)
		for _, h := range x.connected {
			least = min(least, h.credit.Load())
		}
		return float64(max(least, 0))
	})
}

// gauge wraps value so that it runs under the server's lock.
func (s *NettyServer) gauge(value func() float64) func() float64 {
	return func() float64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return value()
	}
}

// epoch returns a gauge of the latest checkpoint at or before a position in this subtask's journal.
func (s *NettyServer) epoch(place func(*journal) uint64) func() float64 {
	return s.gauge(func() float64 { return float64(s.journals[0].epoch(place(s.journals[0]))) })
}

// lag returns how many records a subscriber has yet to receive. The lock is held.
func (s *NettyServer) lag(x *subscriber) float64 {
	return s.behind(func(j *journal) uint64 {
		if len(x.connected) < x.Parallelism {
			return x.consumed(j) // a subtask that reconnects may resume from the acknowledged position
		}
		return x.sent(j)
	})
}

// behind sums the records after the given position over all journals. The lock is held.
func (s *NettyServer) behind(place func(*journal) uint64) float64 {
	n := uint64(0)
	for _, j := range s.journals {
		n += j.last() - place(j)
	}
	return float64(n)
}

// metrics registers the source's metrics.
func (s *NettySource[T]) metrics() {
	m := s.ctx.Metrics().Group("pipeline", "").Group("topic", s.topic)
	in := s.in
	gauge := func(name string, value func() float64) {
		m.Gauge(name, func() float64 {
			in.mu.Lock()
			defer in.mu.Unlock()
			return value()
		})
	}
	gauge("connections", func() float64 { return float64(in.publishers.Connections) })
	gauge("missingRecords", func() float64 { return float64(in.receiver.Missing) })
	gauge("receivedNotRead", func() float64 { return float64(in.receiver.Queued()) })
	gauge("waitingForTopic", func() float64 { return oneIf(in.publishers.Awaited()) })
	gauge("disconnectedPublishers", func() float64 { return float64(in.publishers.Disconnected()) })
}

func oneIf(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
