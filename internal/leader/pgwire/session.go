package pgwire

import (
	"context"
	"maps"
	"regexp"
	"strings"
)

const databaseName = "cluster"

// The states of a transaction.
const (
	idle          = 'I'
	inTransaction = 'T'
	failed        = 'E'
)

// isolation is the only level: each statement sees what was committed before it.
const isolation = "read committed"

// transaction is a block of statements. They take effect at once, and only PostgreSQL's settings are rolled back.
type transaction struct {
	status   byte
	readOnly bool
	wrote    bool // a statement since BEGIN, or else since the client last waited, may have changed something
	// The settings after its end.
	rolledBack, committed map[string]string
}

var (
	begins = regexp.MustCompile(`(?i)^(?:BEGIN(?: WORK| TRANSACTION)?|START TRANSACTION)` +
		`((?: ?,? (?:ISOLATION|READ|NOT|DEFERRABLE)\b.*)?)$`)
	setsModes = regexp.MustCompile(`(?i)^SET (SESSION CHARACTERISTICS AS )?TRANSACTION (.*)$`)
	ends      = regexp.MustCompile(`(?i)^(COMMIT|ROLLBACK|ABORT)( WORK| TRANSACTION)?$`) // END is of statement sets.
	mode      = regexp.MustCompile(`(?i)ISOLATION LEVEL READ (UN)?COMMITTED|READ (ONLY|WRITE)|(NOT )?DEFERRABLE`)
)

var errIsolation = refuse("0A000", "the only isolation level is READ COMMITTED: "+
	"two statements may read different checkpoints")

// readOnlyIn returns the access that some modes of a transaction choose.
func readOnlyIn(modes string, otherwise bool) (bool, error) {
	if strings.Trim(mode.ReplaceAllString(modes, ""), ", ") != "" {
		return false, errIsolation
	}
	modes = strings.ToUpper(modes)
	return strings.Contains(modes, "ONLY") || otherwise && !strings.Contains(modes, "WRITE"), nil
}

func (c *conn) isReadOnly() bool {
	if c.status == idle {
		return c.settings[defaultReadOnly] == "on"
	}
	return c.readOnly
}

// transactionCommand returns nil for other statements.
func (c *conn) transactionCommand(ctx context.Context, p *portal) (*result, error) {
	if m := begins.FindStringSubmatch(p.plain); m != nil {
		readOnly, err := readOnlyIn(m[1], c.isReadOnly())
		if err == nil && c.status == idle {
			c.status, c.readOnly = inTransaction, readOnly
			c.rolledBack, c.committed = maps.Clone(c.settings), maps.Clone(c.settings)
		}
		return &result{tag: "BEGIN"}, err
	}
	if m := setsModes.FindStringSubmatch(p.plain); m != nil {
		if m[1] != "" {
			readOnly, err := readOnlyIn(m[2], c.settings[defaultReadOnly] == "on")
			if err != nil {
				return nil, err
			}
			return &result{tag: "SET"}, c.set(ctx, defaultReadOnly, onOrOff(readOnly), false)
		}
		readOnly, err := readOnlyIn(m[2], c.readOnly)
		if c.readOnly = readOnly; err == nil && c.status == idle {
			c.notice("WARNING", "SET TRANSACTION can only be used in transaction blocks")
		}
		return &result{tag: "SET"}, err
	}
	if ends.MatchString(p.plain) {
		return c.endTransaction(ctx, p.verb() == "COMMIT")
	}
	return nil, nil
}

func (c *conn) endTransaction(ctx context.Context, commit bool) (*result, error) {
	t, r := c.transaction, &result{tag: "COMMIT"}
	c.transaction = transaction{status: idle}
	settings := t.committed
	if !commit || t.status == failed {
		r.tag, settings = "ROLLBACK", t.rolledBack
	}
	if err := c.setAll(ctx, settings); err != nil {
		return nil, err
	}
	if t.wrote && r.tag == "ROLLBACK" {
		return nil, refuse("0A000", "nothing was rolled back: each statement took effect when it ran")
	}
	return r, nil
}

// abort follows an error. Outside a block, PostgreSQL would roll back the statements that were sent together.
func (c *conn) abort() {
	if c.status != idle {
		c.status = failed
	} else if c.wrote {
		c.notice("WARNING", "the statements before the error have taken effect")
	}
}

var (
	deallocates = regexp.MustCompile(`(?i)^DEALLOCATE (?:PREPARE )?"?(\w+)"?$`)
	// Flink's keys have dots or quotes.
	sets   = regexp.MustCompile(`(?i)^SET (?:SESSION |(LOCAL ))?(?:(\w+)(?: ?= ?| TO )|TIME ZONE )(.+)$`)
	resets = regexp.MustCompile(`(?i)^RESET (?:(\w+)|TIME ZONE)$`)
)

// sessionCommand runs the other statements that drivers send by themselves, or returns nil.
func (c *conn) sessionCommand(ctx context.Context, p *portal) (*result, error) {
	r := &result{tag: p.verb()}
	if m := deallocates.FindStringSubmatch(p.plain); m != nil {
		if strings.EqualFold(m[1], "ALL") {
			clear(c.prepared)
		}
		delete(c.prepared, m[1])
		return r, nil
	}
	if strings.EqualFold(p.plain, "RESET ALL") {
		return r, c.setAll(ctx, c.initial)
	}
	name, value, local := "", "DEFAULT", false
	if m := sets.FindStringSubmatch(p.plain); m != nil {
		name, value, local = m[2], m[3], m[1] != ""
	} else if m := resets.FindStringSubmatch(p.plain); m != nil {
		name = m[1]
	} else {
		return nil, nil
	}
	if name == "" {
		name = timeZone
	}
	if known := findSetting(name); known != nil && strings.EqualFold(value, "DEFAULT") {
		return r, c.set(ctx, known.name, c.initial[known.name], local)
	}
	name, value, err := checkSetting(name, unquoted.Replace(value))
	if err != nil {
		return nil, err
	}
	return r, c.set(ctx, name, value, local)
}

var unquoted = strings.NewReplacer(`'`, "", `"`, "")
