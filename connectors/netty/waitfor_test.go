package netty

import "testing"

func TestWaitForCountsSubscriberWhoseRecordsAreBuffered(t *testing.T) {
	for delivery, starts := range map[Delivery]bool{ExactlyOnce: true, AtLeastOnce: true, AtMostOnce: false} {
		t.Run(string(delivery), func(t *testing.T) {
			r := newRig(t, func(c *serverConfig) { c.waitFor = 2 })
			first := r.subscribe("first", func(h *hello) { h.Delivery = delivery })
			r.until("the first subscriber", func() bool { return len(r.handlers) == 1 })
			first.leave()
			r.until("its departure", func() bool { return len(r.handlers) == 0 })

			r.subscribe("second", nil)
			r.until("the second subscriber", func() bool { return len(r.handlers) == 1 })
			if started := !r.full(); started != starts {
				t.Errorf("the publisher started: %v, want %v", started, starts)
			}
		})
	}
}
