package postgres

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
)

// The options of each source and sink.
type (
	// TableOption is an option of [Table].
	TableOption func(*config)
	// ChangesOption is an option of [Changes].
	ChangesOption func(*config)
	// AppendOption is an option of [Append].
	AppendOption func(*config)
	// UpsertOption is an option of [Upsert] and [Mirror].
	UpsertOption func(*config)
)

// config describes a source or sink. It is shared by subtasks and does not change once the options are applied.
type config struct {
	dsn, table string
	fields     []field
	faults     []string

	where string
	args  []any

	slot, publication string
	skipSnapshot      bool

	exactlyOnce string
	key         []string
}

func newConfig[O ~func(*config)](record reflect.Type, dsn, table string, options []O) *config {
	c := &config{dsn: dsn, table: table}
	var err error
	if c.fields, err = fieldsOf(record); err != nil {
		c.fault("%v", err)
	}
	if strings.Contains(table, "://") || strings.Contains(table, "password=") {
		c.table = "?"
		c.fault("the table looks like a connection string: pass the connection string first")
	} else if table == "" {
		c.fault("the table name is empty")
	}
	for _, o := range options {
		o(c)
	}
	return c
}

func (c *config) fault(format string, args ...any) {
	c.faults = append(c.faults, fmt.Sprintf(format, args...))
}

// plainName is what PostgreSQL allows for replication slots.
var plainName = regexp.MustCompile(`^[a-z0-9_]{1,63}$`)

func (c *config) checkName(kind, name string) string {
	if !plainName.MatchString(name) {
		c.fault("%s %q must consist of 1 to 63 lower-case letters, digits and underscores", kind, name)
	}
	return name
}

// Where reads only the rows for which an SQL condition holds. The condition refers to args as $1, $2 and so on.
func Where(condition string, args ...any) TableOption {
	return func(c *config) {
		if c.where != "" {
			c.fault("Where is given twice: combine the conditions with AND")
		}
		c.where, c.args = condition, args
	}
}

// Publication names the publication to read. The default is the name of the slot. A missing one is created.
func Publication(name string) ChangesOption {
	return func(c *config) { c.publication = c.checkName("publication", name) }
}

// SkipSnapshot emits only the changes since the slot's position, without the rows that the table already has.
func SkipSnapshot() ChangesOption { return func(c *config) { c.skipSnapshot = true } }

// ExactlyOnce writes in prepared transactions, which are committed when a checkpoint completes. The name identifies
// them, and must be unique among the sinks that write to the database and stay the same across upgrades: a starting
// sink rolls back all transactions of its name that its checkpoint does not contain.
func ExactlyOnce(name string) AppendOption {
	return func(c *config) { c.exactlyOnce = c.checkName("the ExactlyOnce name", name) }
}

// Key names the columns that identify a row, which need a unique index. The default is the primary key.
func Key(columns ...string) UpsertOption {
	return func(c *config) {
		if c.key = columns; len(columns) == 0 {
			c.fault("Key needs at least one column")
		}
	}
}
