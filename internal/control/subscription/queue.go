package subscription

import "slices"

// queue holds the items that the Reader has taken from the Receiver.
type queue struct {
	items       []Item
	next        int
	deferred    []Item // items that wait for older streams to end, or for a change that has overtaken them
	deferredEra int64  // oldest era among the deferred items
}

func (q *queue) postpone(i *Item, era int64) {
	if len(q.deferred) == 0 || era < q.deferredEra {
		q.deferredEra = era
	}
	q.deferred = append(q.deferred, *i)
}

// requeue moves the deferred items to the front.
func (q *queue) requeue() {
	if len(q.deferred) > 0 {
		q.items, q.next, q.deferred = append(q.deferred, q.items[q.next:]...), 0, nil
	}
}

// Queue appends items from Receiver.Take.
func (r *Reader) Queue(items []Item) {
	q := &r.queue
	if q.next < len(q.items) {
		items = slices.Concat(q.items[q.next:], items)
	}
	q.items, q.next = items, 0
}

// Spent gives up the queue's memory for Receiver.Take. Call it only when Next has returned nil.
func (r *Reader) Spent() []Item {
	spent := r.queue.items
	clear(spent)
	r.queue.items, r.queue.next = nil, 0
	return spent[:0]
}

// Next returns the next item, or nil if there is none.
func (r *Reader) Next() *Item {
	q := &r.queue
	if len(q.deferred) > 0 && !r.mustDefer(q.deferredEra) {
		q.requeue()
	}
	if q.next == len(q.items) {
		return nil
	}
	q.next++
	return &q.items[q.next-1]
}

// NextChange returns the first queued change, or nil. The items before it are deferred until Apply has checked them.
// The change needs no Read.
func (r *Reader) NextChange() *Item {
	q := &r.queue
	waiting := q.items[q.next:]
	k := slices.IndexFunc(waiting, func(i Item) bool { return i.IsChange() })
	if k < 0 {
		return nil
	}
	q.deferred = append(q.deferred, waiting[:k]...)
	if waiting[k].Kind == SubtasksEnded {
		q.deferred = append(q.deferred, Item{Kind: recheck})
	}
	q.next += k + 1
	return &waiting[k]
}
