package sqljob

import (
	"encoding/json"
	"strings"

	"github.com/flink-go/flink-go/internal/control/catalog"
)

// AnswerFlag makes Verb read a Question from its side file, and write the Answer where a plan would go.
const AnswerFlag = "--answer"

// RespondFlag makes Verb speak the protocol of package querywire, on its standard input and where a plan would go.
const RespondFlag = "--respond"

// Question is a script that the SQL gateway has planned by a child process. Offsets count UTF-16 code units, as Java
// and JavaScript do.
type Question struct {
	Script    Script
	Catalog   *catalog.Catalog  `json:",omitempty"` // of the cluster
	Settings  map[string]string // before the definitions
	Overrides map[string]string // after the definitions, for this script only
	// Check asks only for Marks and Vocabulary. Otherwise at most one statement may have a result or a job.
	Check bool
	// At, if not nil, picks the statement at an offset. Those before it only define, and the session stays as it is.
	At      *int
	Explain bool // the statement At
	// OpenSet is that of the session's previous Answer.
	OpenSet string

	// Warm says that the process may run the query itself, and that only Check needs a Vocabulary.
	Warm bool `json:",omitempty"`
	// Run asks it to do so, if the answer is Inline.
	Run bool `json:",omitempty"`
	// ReadOnly says that the client may only read materialized tables.
	ReadOnly bool `json:",omitempty"`
	// HasTopics says that the Facts have all topics that the script mentions.
	HasTopics bool `json:",omitempty"`
	// HasFiles says that the process may read all files that SQL may.
	HasFiles bool `json:",omitempty"`
	// TableRows has the rough sizes of materialized tables by topic, for the order of joins.
	TableRows map[string]int64 `json:",omitempty"`
	// Planned, if not nil, is a query that a client has planned. It takes the place of Script and Settings.
	Planned *Spec `json:",omitempty"`
	// Compared has what an Errand has found for each table of Answer.Uncompared, or "".
	Compared map[string]string `json:",omitempty"`
}

// Answer is what a script would do.
type Answer struct {
	Error      string // with its position and a quote; then only Marks, Vocabulary and OpenSet are set
	SQLState   string `json:",omitempty"` // of Error, if it has one
	Marks      []Mark
	Vocabulary Vocabulary
	Next       Script            // with which the session continues
	Settings   map[string]string // of the session then
	OpenSet    string            // the text of a statement set that waits for its END, or ""

	Columns  []ResultColumn // nil unless there is a result
	Rows     [][]string     // of a result that needs no job
	Read     *PlainRead     `json:",omitempty"` // that gives the same rows as the query of a Client
	Updating bool           // the query also retracts rows
	Client   *ClientAnswer  `json:",omitempty"`
	Command  *Command
	Change   *catalog.Request `json:",omitempty"` // precedes Job
	Visits   []Visit          `json:",omitempty"` // changes of external catalogs, which precede all else
	Job      *Spec
	MaxRows  *int64 `json:",omitempty"` // after which the query is complete, although its Job runs on
	Start    *Start `json:",omitempty"` // of Job, if it has a snapshot
	// JobSettings are those of Job that are not for the planner.
	JobSettings map[string]string

	// Undescribed has the options of a table whose ColumnsFact an Errand must look up.
	Undescribed map[string]string `json:",omitempty"`
	// Uncompared has the options of the tables whose declared columns may be too narrow, by their names.
	Uncompared map[string]map[string]string `json:",omitempty"`
	// Unvisited is a question whose Fact an Errand must look up.
	Unvisited *Visit `json:",omitempty"`

	MissingTopic string `json:",omitempty"` // that the script names, and whose schema its Facts lack

	// These say that the answer is void, because planning has lacked something.
	NeedsTopics bool `json:",omitempty"`
	NeedsFiles  bool `json:",omitempty"`
	// Inline is not nil for a query that can run without a job. If it does, Job is nil.
	Inline *Inline `json:",omitempty"`
	// Exceeded says at which limit such a run was given up.
	Exceeded string `json:"-"`
}

// Inline describes a query that can run in the process that has planned it.
type Inline struct {
	Topics []string        // one for each scan
	Shape  json.RawMessage // what any such process needs to format its rows
}

// PlainRead is a query that only picks columns from the row of a key in a materialized table. The binary of an earlier
// release also gives one without a Key, for all rows.
type PlainRead struct {
	Topic   string
	Stored  []Column
	Columns []int // of Stored
	Key     []KeyPart
	Limit   int64 // negative: none
}

// KeyPart is the value of a column of a primary key, which is a string or an integer.
type KeyPart struct {
	Column    string
	Integer   bool
	UUID      bool `json:",omitempty"` // The string has several spellings.
	Parameter int  // from 1
}

// QueryStep is a request of the SQL shell for a query without a job. The first has only Planned.
type QueryStep struct {
	Planned   *Spec    `json:"planned,omitempty"`
	Session   string   `json:"session,omitempty"`
	Operation string   `json:"operation,omitempty"`
	Token     int64    `json:"token,omitempty"`
	Close     bool     `json:"close,omitempty"`
	Flush     *Command `json:"flush,omitempty"` // in place of a query
}

// QueryPage is the reply to a QueryStep.
type QueryPage struct {
	Columns  []ResultColumn `json:"columns,omitempty"` // nil: the query needs a job
	Rows     []byte         `json:"rows,omitempty"`    // in FormatPacked
	Warnings []string       `json:"warnings,omitempty"`
	Next     *QueryStep     `json:"next,omitempty"` // nil after the last rows
	// A Flush has one of these.
	Flushed bool   `json:"flushed,omitempty"`
	Failure string `json:"failure,omitempty"`
}

// Warnings returns the messages of the Marks that are warnings.
func (a *Answer) Warnings() (all []string) {
	for _, m := range a.Marks {
		if m.Severity == "warning" {
			all = append(all, m.Message)
		}
	}
	return all
}

// IsClientKey tells whether a setting is for Flink's SQL client, which reads it back from its session.
func IsClientKey(key string) bool {
	return strings.HasPrefix(key, "sql-client.") || strings.HasPrefix(key, "table.display.")
}

// Mark is a mistake or a warning in a script.
type Mark struct {
	At       int    `json:"position"`
	Severity string `json:"severity"` // error or warning
	Message  string `json:"message"`
}

// ResultColumn is a column as Flink's SQL gateway describes it.
type ResultColumn struct {
	Name    string          `json:"name"`
	Type    json.RawMessage `json:"logicalType"`
	Comment *string         `json:"comment"`
}

// TextColumns returns columns of type STRING.
func TextColumns(names ...string) (columns []ResultColumn) {
	for _, name := range names {
		columns = append(columns, ResultColumn{
			Name: name, Type: json.RawMessage(`{"type":"VARCHAR","nullable":true,"length":2147483647}`),
		})
	}
	return columns
}

// ByteOffset returns the index in text of an offset in UTF-16 code units.
func ByteOffset(text string, units int) int {
	for i, r := range text {
		if units <= 0 {
			return i
		}
		units--
		if r > 0xFFFF {
			units--
		}
	}
	return len(text)
}
