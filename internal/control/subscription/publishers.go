package subscription

import (
	"slices"
	"time"
)

// Publishers tracks the registry's entry of the topic and the clients that connect to its subtasks. The zero value has
// not heard from the registry yet.
type Publishers struct {
	Grace       time.Duration // time that a publisher needs to register again after its lease has expired
	Connections int           // open connections

	absent      bool  // the registry has said that it lacks the topic
	registered  bool  // the registry has had the topic
	complete    bool  // all subtasks were in its last entry
	running     int   // subtasks that had not ended in that entry; they may run on after their lease has expired
	clients     int   // running clients; each stops once its goodbye is confirmed
	unreachable []int // subtasks whose last connection attempt failed
	leaving     bool
	findBy      time.Time // how long a subscriber that leaves waits for an absent topic to reappear
	absentAt    time.Time // when the registry last confirmed that the topic is absent
}

// Registered applies an entry of the registry, which lists that many subtasks, some of them ended.
func (p *Publishers) Registered(parallelism, listed, ended int) {
	p.absent, p.registered, p.complete, p.running = false, true, listed >= parallelism, parallelism-ended
}

// Absent records that the registry lacks the topic.
func (p *Publishers) Absent(now time.Time) {
	if !p.absent {
		p.absent, p.findBy = true, now.Add(p.Grace)
	}
}

// Doubtful reports whether the subscriber would leave without a confirmed goodbye because the topic seems absent. A
// watch is silent while the registry is unreachable, so the caller must ask the registry, and report the answer.
func (p *Publishers) Doubtful() bool { return p.leaving && p.absent && p.Grace > 0 }

// StillAbsent records the registry's answer that it lacks the topic.
func (p *Publishers) StillAbsent(now time.Time) { p.absentAt = now }

// Unanswered records that the registry did not answer. The publisher may have been unable to register too.
func (p *Publishers) Unanswered(now time.Time) { p.findBy = now.Add(p.Grace) }

// ClientStarted counts a client that keeps a connection to one subtask.
func (p *Publishers) ClientStarted() { p.clients++ }

// ClientStopped records that a client's goodbye was confirmed, or that it gave up.
func (p *Publishers) ClientStopped() { p.clients-- }

// SetReachable records whether the last attempt to connect to a subtask succeeded.
func (p *Publishers) SetReachable(subtask int, ok bool) {
	p.unreachable = slices.DeleteFunc(p.unreachable, func(n int) bool { return n == subtask })
	if !ok {
		p.unreachable = append(p.unreachable, subtask)
	}
}

// Leave records that the subscriber has read all its input, so that its clients say goodbye.
func (p *Publishers) Leave(now time.Time) { p.leaving, p.findBy = true, now.Add(p.Grace) }

// Leaving reports whether Leave was called.
func (p *Publishers) Leaving() bool { return p.leaving }

// Left reports whether every publisher subtask has confirmed the goodbye or is gone.
func (p *Publishers) Left() bool {
	if p.complete && p.clients == 0 {
		return true
	}
	// An absent topic has ended, or its lease has expired and the publisher will still answer or register again.
	return p.absent && p.clients == len(p.unreachable) && (p.Grace == 0 || !p.absentAt.Before(p.findBy))
}

// Awaited reports whether the subscriber wants to read, but knows no publisher.
func (p *Publishers) Awaited() bool {
	return (!p.registered || p.absent) && p.Connections == 0 && !p.leaving
}

// Disconnected returns how many running subtasks the subscriber wants to read, but is not connected to.
func (p *Publishers) Disconnected() int {
	if p.leaving {
		return 0
	}
	return max(p.running-p.Connections, 0)
}
