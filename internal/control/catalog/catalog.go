// Package catalog is the stored form of a cluster's tables, views and materialized tables, and the rules for changing
// them. It links no SQL engine and does no I/O. All types are plain values, whose maps and slices never change.
package catalog

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/core"
)

const version = 1

// Kind says what a Definition defines.
type Kind string

// The kinds.
const (
	Plain        Kind = "TABLE"
	View         Kind = "VIEW"
	Materialized Kind = "MATERIALIZED_TABLE"
	// Function has its name in lower case with () after it. Its Columns are the parameters, and then the result.
	Function Kind = "FUNCTION"
)

// Words returns the kind as statements spell it.
func (k Kind) Words() string { return strings.ReplaceAll(string(k), "_", " ") }

// Definition is a table, a view, a function or a materialized table.
type Definition struct {
	Name       string   `json:"name"`
	Kind       Kind     `json:"kind"`
	DDL        string   `json:"ddl"`
	Columns    []Column `json:"columns"`
	PrimaryKey []string `json:"primaryKey,omitempty"`
	Inputs     []string `json:"inputs,omitempty"` // the names in the catalog that it uses directly
	Connector  string   `json:"connector,omitempty"`
	Project    string   `json:"project,omitempty"` // that owns it

	// Only a materialized table has the rest.
	Topic  string `json:"topic,omitempty"`  // "" if it is written to another connector
	ReadAs string `json:"readAs,omitempty"` // the CREATE TABLE by which queries read it
	Job    Job    `json:"job,omitzero"`
}

// Column is a column of a Definition.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"` // as in DDL
}

// Job is what the DDL of a materialized table needs to be planned alike in every process.
type Job struct {
	Definitions string            `json:"definitions,omitempty"` // of the session that has created it
	Settings    map[string]string `json:"settings,omitempty"`    // of that session, before its definitions
	Facts       map[string]string `json:"facts,omitempty"`       // that planning has looked up, also in the catalog
	Runtime     map[string]string `json:"runtime,omitempty"`     // the settings that are not for the planner
	// Subscribes has the columns that the job reads, by topic.
	Subscribes map[string][]string `json:"subscribes,omitempty"`
	// Resources are what the table owns in outside systems, such as replication slots.
	Resources []string `json:"resources,omitempty"`
}

// String names the definition in a message.
func (d *Definition) String() string { return strings.ToLower(d.Kind.Words()) + " " + d.Name }

// Digest changes with any part of the definition.
func (d *Definition) Digest() string {
	text, _ := json.Marshal(d) // It has only strings.
	return fmt.Sprintf("%.16x", sha256.Sum256(text))
}

// Table is a definition, and how far the job of a materialized one has followed it.
type Table struct {
	Definition
	Run Run `json:"run,omitzero"`
	// Former are both sides of the edits that change Job.Resources, until the leader has released those not in use.
	Former []Definition `json:"former,omitempty"`
}

// Run is the progress of a materialized table. Requests set Want and Edit, and the leader does the rest.
type Run struct {
	Want Want  `json:"want,omitempty"`
	Edit *Edit `json:"edit,omitempty"` // to which the job has not switched yet

	Job       core.JobID `json:"jid,omitzero"`        // stored before it is submitted
	Version   int        `json:"version,omitempty"`   // of Job, which runs the definition
	From      string     `json:"from,omitempty"`      // the checkpoint from which Job or its successor starts
	Borrowed  bool       `json:"borrowed,omitempty"`  // From is a savepoint of a user, so it is never deleted
	Directory string     `json:"directory,omitempty"` // of the checkpoints of Job, once it has one
	Ended     Ended      `json:"ended,omitempty"`
	Reason    string     `json:"reason,omitempty"` // why the job has failed

	Dormant     bool `json:"dormant,omitempty"`     // Job only holds From, until it has switched to Edit
	Provisional bool `json:"provisional,omitempty"` // From has input that may be rolled back
	// Settings are those that the last job had beyond the definition, such as the parallelism of a rescale.
	Settings map[string]string `json:"settings,omitempty"`
	Refusal  string            `json:"refusal,omitempty"` // why the latest edit was not applied
	// Outdated says what an input has lost that the definition needs. Only a refill can continue then.
	Outdated string `json:"outdated,omitempty"`
	// StateLost says that nothing is left by which a refill could check the history of the sources.
	StateLost bool `json:"stateLost,omitempty"`
	// Since is the time of the table's rows in milliseconds, while its job does not follow the input.
	Since   int64  `json:"since,omitempty"`
	Failing string `json:"failing,omitempty"` // the failure after which the job restarts again and again
	// CutOff completes a sentence about a running job that has not followed its input since CutOffSince.
	CutOff      string `json:"cutOff,omitempty"`
	CutOffSince int64  `json:"cutOffSince,omitempty"`
}

// SavepointFolder is the folder, within the configured one, that tells the leader's savepoints from those of users.
const SavepointFolder = "materialized-tables"

// HasState reports whether the table is known to have rows that a new job would have to continue from.
func (r *Run) HasState() bool { return r.From != "" || r.Directory != "" || r.Ended == Finished }

// Edit is the next definition of a materialized table.
type Edit struct {
	To      Definition `json:"to"`
	Refills bool       `json:"refills,omitempty"` // otherwise the job keeps its state
	Consent bool       `json:"consent,omitempty"` // to an incomplete history
}

// Want is what a user has asked of a materialized table. The zero value lets it run.
type Want string

// The other values of Want.
const (
	Suspended Want = "suspended"
	Dropped   Want = "dropped"
)

// Ended says why a materialized table has no job. It is "" while it has or needs one.
type Ended string

// The other values of Ended.
const (
	Stopped  Ended = "stopped"
	Finished Ended = "finished"
	Failed   Ended = "failed"
)

// Reference is what a query needs to know of a table. Jobs store it, so that their workers need no catalog.
type Reference struct {
	Statement    string `json:"statement"` // CREATE TABLE, VIEW or FUNCTION
	Materialized bool   `json:"materialized,omitempty"`
	Published    bool   `json:"published,omitempty"`
	Halted       string `json:"halted,omitempty"`     // why its topic cannot be read now
	Checkpoint   string `json:"checkpoint,omitempty"` // that has its rows while it is suspended
	Stale        string `json:"stale,omitempty"`      // for its readers
}

// Reference returns the JSON of the Reference to a table, or "" if there is none. Without health, it depends only on
// the definition.
func (c *Catalog) Reference(name string, health bool) string {
	t := c.Find(name)
	if t == nil {
		return ""
	}
	r := Reference{Statement: cmp.Or(t.ReadAs, t.DDL), Materialized: t.Kind == Materialized, Published: t.Topic != ""}
	if health && r.Materialized {
		r.Stale = c.Staleness(name).String()
		switch run := &t.Run; {
		case run.Ended == Failed:
			r.Halted = "has failed"
		case run.Want != Suspended || run.Ended == "" && !run.Dormant:
		case run.From == "" || run.Provisional:
			r.Halted = "is suspended, and has no savepoint or final checkpoint to read"
		default:
			r.Checkpoint = run.From
		}
	}
	text, _ := json.Marshal(r) // It has only strings.
	return string(text)
}

// Catalog is all tables, each after its inputs.
type Catalog struct {
	Version int     `json:"version"`
	Tables  []Table `json:"tables"`
}

// Decode reads the JSON of a catalog. Without content, it is empty.
func Decode(content []byte) (*Catalog, error) {
	c := &Catalog{Version: version}
	if len(content) == 0 {
		return c, nil
	}
	if err := json.Unmarshal(content, c); err != nil {
		return nil, fmt.Errorf("read the catalog: %w", err)
	}
	if c.Version != version {
		return nil, laterVersion(c.Version)
	}
	return c, nil
}

func laterVersion(n int) error {
	return fmt.Errorf("the catalog has version %d, which a later release has written", n)
}

// Clone returns a catalog that changes independently of c.
func (c *Catalog) Clone() *Catalog { return &Catalog{version, slices.Clone(c.Tables)} }

// Around returns a copy that has only a table, if there is one of that name, and those that it uses.
func (c *Catalog) Around(name string) *Catalog {
	part := &Catalog{Version: version}
	for _, name := range slices.Backward(append([]string{name}, c.Upstream(name)...)) {
		if t := c.Find(name); t != nil {
			part.Tables = append(part.Tables, *t)
		}
	}
	_ = part.Sort() // c has no cycle.
	return part
}

// Find returns the table of a name, or nil. It is valid until the catalog changes.
func (c *Catalog) Find(name string) *Table {
	for i := range c.Tables {
		if c.Tables[i].Name == name {
			return &c.Tables[i]
		}
	}
	return nil
}

// Set adds or replaces a definition without any check, for a catalog that is only planned against.
func (c *Catalog) Set(d Definition) {
	if t := c.Find(d.Name); t != nil {
		t.Definition = d
	} else {
		c.Tables = append(c.Tables, Table{Definition: d})
	}
}

// Remove deletes a table without any check.
func (c *Catalog) Remove(name string) {
	c.Tables = slices.DeleteFunc(c.Tables, func(t Table) bool { return t.Name == name })
}

// inputs also has those of an edit in progress.
func (t *Table) inputs() []string {
	if t.Run.Edit == nil {
		return t.Inputs
	}
	return slices.Concat(t.Inputs, t.Run.Edit.To.Inputs)
}

// Upstream returns the names that a table uses, directly or not.
func (c *Catalog) Upstream(name string) []string {
	return reach([]string{name}, func(name string) []string {
		if t := c.Find(name); t != nil {
			return t.inputs()
		}
		return nil
	})
}

// Downstream returns the names of the tables that use any of some, directly or not.
func (c *Catalog) Downstream(names ...string) []string {
	readers := c.readers()
	return reach(names, func(name string) []string { return readers[name] })
}

// readers returns the names of the tables that use each name directly.
func (c *Catalog) readers() map[string][]string {
	readers := map[string][]string{}
	for i := range c.Tables {
		t := &c.Tables[i]
		for _, name := range t.inputs() {
			if known := readers[name]; len(known) == 0 || known[len(known)-1] != t.Name {
				readers[name] = append(known, t.Name)
			}
		}
	}
	return readers
}

func reach(from []string, next func(string) []string) (all []string) {
	seen := map[string]bool{}
	for todo := slices.Clone(from); len(todo) > 0; todo = todo[1:] {
		for _, name := range next(todo[0]) {
			if !seen[name] {
				seen[name], all, todo = true, append(all, name), append(todo, name)
			}
		}
	}
	return all
}

// Sort puts each table after its inputs, and otherwise keeps their order.
func (c *Catalog) Sort() error {
	sorted, byName := slices.Grow([]Table(nil), len(c.Tables)), make(map[string]*Table, len(c.Tables))
	for i := range c.Tables {
		byName[c.Tables[i].Name] = &c.Tables[i]
	}
	placed := map[string]bool{} // false while the inputs of a table are being placed
	var place func(t *Table) error
	place = func(t *Table) error {
		if t == nil {
			return nil
		}
		if done, seen := placed[t.Name]; seen && !done {
			return fmt.Errorf("%s would read itself", t)
		} else if seen {
			return nil
		}
		placed[t.Name] = false
		for _, name := range t.inputs() {
			if err := place(byName[name]); err != nil {
				return err
			}
		}
		placed[t.Name], sorted = true, append(sorted, *t)
		return nil
	}
	for i := range c.Tables {
		if err := place(&c.Tables[i]); err != nil {
			return err
		}
	}
	c.Tables = sorted
	return nil
}
