package sqljob

import (
	"encoding/json"
	"strings"

	"github.com/flink-go/flink-go/internal/control/catalog"
)

// AnswerFlag makes Verb read a Question from its side file, and write the Answer where a plan would go.
const AnswerFlag = "--answer"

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
}

// Answer is what a script would do.
type Answer struct {
	Error      string // with its position and a quote; then only Marks, Vocabulary and OpenSet are set
	Marks      []Mark
	Vocabulary Vocabulary
	Next       Script            // with which the session continues
	Settings   map[string]string // of the session then
	OpenSet    string            // the text of a statement set that waits for its END, or ""

	Columns  []ResultColumn // nil unless there is a result
	Rows     [][]string     // of a result that needs no job
	Read     *PlainRead     `json:",omitempty"` // that gives the same rows as Job
	Updating bool           // the query also retracts rows
	Command  *Command
	Change   *catalog.Request `json:",omitempty"` // precedes Job
	Job      *Spec
	// JobSettings are those of Job that are not for the planner.
	JobSettings map[string]string

	MissingTopic string `json:",omitempty"` // that the script names, and whose schema its Facts lack
}

// PlainRead is a query that only picks columns of a materialized table, from all rows or from that of a key.
type PlainRead struct {
	Topic   string
	Stored  []Column
	Columns []int     // of Stored
	Key     []KeyPart // nil for all rows
	Limit   int64     // negative: none
}

// KeyPart is the value of a column of a primary key, which is a string or an integer.
type KeyPart struct {
	Column    string
	Integer   bool
	Parameter int // from 1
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
