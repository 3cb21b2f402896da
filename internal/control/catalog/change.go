package catalog

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/sqlerr"
)

// Action is what a Change does.
type Action string

// The actions. Those up to Refresh have a definition.
const (
	Create  Action = "create"
	Keep    Action = "keep"    // only its text or its project changes, or nothing
	Alter   Action = "alter"   // a plain table, a view or a function
	Migrate Action = "migrate" // a materialized table whose rows stay the same, so its job keeps the state
	Refill  Action = "refill"
	Refresh Action = "refresh" // a refill, even if the definition stays the same
	Drop    Action = "drop"
	Suspend Action = "suspend"
	Resume  Action = "resume"
)

// Change is a change of one table.
type Change struct {
	Action Action      `json:"action"`
	Name   string      `json:"name"`
	To     *Definition `json:"to,omitempty"`
}

// Request is changes that are stored together or not at all.
type Request struct {
	Changes []Change `json:"changes"`
	// Basis covers the definitions against which the changes were planned.
	Basis string `json:"basis"`
	// Consent lets its refills do with an incomplete history.
	Consent bool `json:"consent,omitempty"`
}

// Plan returns the request for some changes, and makes c the catalog that they will lead to.
func (c *Catalog) Plan(changes ...Change) (Request, error) {
	r := Request{Changes: changes, Basis: c.basis(changes)}
	if err := c.Accept(r); err != nil {
		return r, err
	}
	for _, change := range changes {
		switch t := c.Find(change.Name); {
		case t == nil:
		case change.Action == Drop:
			c.Remove(t.Name)
		case change.Action == Suspend && t.Run.Ended == "":
			t.Run.Ended, t.Run.From = Stopped, "" // Its savepoint is not known yet.
		case change.Action == Resume && t.Run.Edit == nil:
			t.Run.Since = 0
		case t.Run.Edit != nil:
			t.Definition, t.Run.Edit, t.Run.Outdated = t.Run.Edit.To, nil, ""
			t.Run.Since, t.Run.Failing = 0, ""
			if t.Run.Ended == Stopped {
				t.Run.From = "" // Its next savepoint is not known yet.
			} else {
				t.Run.Ended = ""
			}
		}
	}
	return r, nil
}

// Accept applies a request, or leaves c as it is. One that was applied before is no error, so it can be repeated.
func (c *Catalog) Accept(r Request) error {
	for _, change := range r.Changes {
		defines := slices.Contains([]Action{Create, Keep, Alter, Migrate, Refill, Refresh}, change.Action)
		if defines != (change.To != nil) || change.Name == "" || defines && change.To.Name != change.Name {
			return fmt.Errorf("the change %q of %q is malformed", change.Action, change.Name)
		}
	}
	changes := slices.DeleteFunc(slices.Clone(r.Changes), c.holds)
	if len(changes) == 0 {
		return nil
	}
	if c.basis(r.Changes) != r.Basis {
		return errors.New("another session has changed these tables meanwhile: repeat the statement")
	}
	next := c.Clone()
	for _, change := range changes {
		if err := c.checkIdle(change); err != nil {
			return err
		}
		if err := next.apply(change); err != nil {
			return err
		}
		if t := next.Find(change.Name); change.defines() && t.Run.Edit != nil { // The change has made that edit.
			t.Run.Edit.Consent = r.Consent
		}
	}
	if err := cmp.Or(c.checkReaders(changes, next), next.Sort()); err != nil {
		return err
	}
	*c = *next
	return nil
}

func (change Change) defines() bool { return change.To != nil }

// switches reports whether a change gives a table another job, or its job another version.
func (change Change) switches() bool {
	return change.Action == Migrate || change.Action == Refill || change.Action == Refresh
}

// holds reports whether a change has been applied, or is being applied.
func (c *Catalog) holds(change Change) bool {
	switch t := c.Find(change.Name); {
	case t == nil || t.Run.Want == Dropped:
		return change.Action == Drop
	case t.Run.Edit != nil:
		return change.defines() && t.Run.Edit.To.Digest() == change.To.Digest()
	default:
		return change.defines() && change.Action != Refresh && t.Digest() == change.To.Digest()
	}
}

// Fulfills reports whether a table has the definition of a change, and there is nothing to wait for. Such a change
// needs no request.
func (c *Catalog) Fulfills(change Change) bool {
	t := c.Find(change.Name)
	return t != nil && change.defines() && t.Run.Edit == nil && c.holds(change)
}

// related returns the names of all tables that a change may affect or depend on.
func (c *Catalog) related(change Change) []string {
	names := append(c.Downstream(change.Name), change.Name)
	if change.defines() {
		for _, input := range change.To.Inputs {
			names = append(append(names, input), c.Upstream(input)...)
		}
	}
	return names
}

func (c *Catalog) basis(changes []Change) string {
	var names []string
	for _, change := range changes {
		names = append(names, c.related(change)...)
	}
	slices.Sort(names)
	sum := sha256.New()
	for _, name := range slices.Compact(names) {
		if t := c.Find(name); t != nil {
			sum.Write([]byte(t.Digest()))
		}
	}
	return fmt.Sprintf("%.16x", sum.Sum(nil))
}

// checkIdle refuses a change beside another one in progress, because that may still fail.
func (c *Catalog) checkIdle(change Change) error {
	for _, name := range c.related(change) {
		switch t := c.Find(name); {
		case t == nil, change.Action == Drop && name == change.Name:
		case t.Run.Edit != nil && change.Action != Resume:
			return fmt.Errorf("%s is being altered: wait for that, or cancel the job of its refill", t)
		case t.Run.Want == Dropped:
			return fmt.Errorf("%s is being dropped: wait for that", t)
		}
	}
	return nil
}

func (c *Catalog) apply(change Change) error {
	t := c.Find(change.Name)
	switch {
	case change.Action == Create && t != nil:
		return sqlerr.Errorf("42P07", "%s exists already: drop it, or use another name", t)
	case change.Action != Create && t == nil:
		return fmt.Errorf("the catalog has no table %s", change.Name)
	case change.defines():
		return c.define(t, change)
	case change.Action == Drop:
		return c.drop(t)
	case t.Kind != Materialized:
		return fmt.Errorf("%s is not materialized, so it has no job", t)
	case t.Run.Ended == Finished:
		return fmt.Errorf("the input of %s has ended, and so has its job", t)
	case change.Action == Suspend:
		t.Run.Want = Suspended
	case change.Action != Resume:
		return fmt.Errorf("this release does not know the change %q", change.Action)
	case t.Run.Outdated != "":
		return fmt.Errorf("%s cannot continue, because %s: ALTER or REFRESH it", t, t.Run.Outdated)
	case t.Run.Ended != "":
		r := &t.Run
		r.Want, r.Ended, r.Job, r.Reason, r.Refusal = "", "", core.JobID{}, "", ""
	case t.Run.Want == Suspended:
		return fmt.Errorf("%s is being suspended: wait for that", t)
	}
	return nil
}

func (c *Catalog) drop(t *Table) error {
	if readers := c.readers()[t.Name]; readers != nil {
		return fmt.Errorf("%s is read by %s: drop those first", t, strings.Join(readers, ", "))
	}
	if t.Kind != Materialized {
		c.Remove(t.Name)
	} else {
		t.Run.Want = Dropped
	}
	return nil
}

func (c *Catalog) define(t *Table, change Change) error {
	to := change.To
	if err := c.claim(t, to); err != nil {
		return err
	}
	for _, name := range to.Inputs {
		if c.Find(name) == nil {
			return fmt.Errorf("%s reads %s, which the catalog does not have", to, name)
		}
	}
	for i := range c.Tables {
		if other := &c.Tables[i]; to.Topic != "" && other.Topic == to.Topic && other != t {
			return fmt.Errorf("%s publishes the topic %s already", other, to.Topic)
		}
	}
	switch switches := change.switches(); {
	case t == nil:
	case t.Kind != to.Kind || switches && t.Kind != Materialized || change.Action == Alter && t.Kind == Materialized:
		return fmt.Errorf("%s is a %s: drop it first", t.Name, strings.ToLower(t.Kind.Words()))
	case switches && t.Run.Ended == Finished:
		return fmt.Errorf("the input of %s has ended, and so has its job: drop it and create it again", t)
	case switches || t.Run.Outdated != "":
		t.Run.Edit, t.Run.Refusal = &Edit{To: *to, Refills: change.Action != Migrate || t.Run.Outdated != ""}, ""
		return nil
	}
	c.Set(*to)
	return nil
}
