package pgwire

import (
	"context"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/tablereader"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/leader/sqlgateway"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/transport/tablewire"
)

const (
	// A connection keeps the plans of some short reads.
	maxReads, maxReadText = 256, 16 << 10
	// describedFor is how long after its table was seen a plan also describes statements.
	describedFor = time.Second
)

// pick is a statement that looks like a plain read. The literals of its key have become further parameters, so that
// all lookups in a table share a plan.
type pick struct {
	text     string
	literals []sqljob.Parameter
	shape    string // the text and the types of all parameters, once these are known
}

var (
	// In an outline, a key word is a capital, a name is n, an integer is 1, and a string or a parameter is v.
	outlineWords = map[string]byte{"SELECT": 'S', "FROM": 'F', "WHERE": 'W', "LIMIT": 'L', "FETCH": 'L'}
	// pickOutline has no place for a subquery, a hint or the name of a file.
	pickOutline = regexp.MustCompile(`^S[n*,.]+Fn(\.n)*n{0,2}(W([n.()]|=v|=-?1)+)?(Ln?1n*)?$`)
)

func outlineOf(token string) byte {
	first, _ := utf8.DecodeRuneInString(token)
	switch word := outlineWords[strings.ToUpper(token)]; {
	case word != 0:
		return word
	case strings.Trim(token, "0123456789") == "":
		return '1'
	case len(token) > 1 && (first == '\'' || first == '$'):
		return 'v'
	case len(token) > 1 && first == '`', first == '_', unicode.IsLetter(first):
		return 'n'
	case len(token) == 1:
		return token[0]
	default:
		return '?'
	}
}

// pickOf returns nil for other statements. highest is the number of their last parameter.
func pickOf(tokens []string, highest int) *pick {
	outline := make([]byte, len(tokens))
	for i, t := range tokens {
		outline[i] = outlineOf(t)
	}
	if !pickOutline.Match(outline) {
		return nil
	}
	p, words, sign := new(pick), make([]string, 0, len(tokens)), ""
	for i, t := range tokens {
		var literal sqljob.Parameter
		switch {
		case t == "-":
			sign = t
			continue
		case t[0] == '\'':
			literal = sqljob.Parameter{Type: "STRING", Value: []byte(strings.ReplaceAll(t[1:len(t)-1], "''", "'"))}
		case outline[i] == '1' && (sign != "" || outline[i-1] == '='):
			literal, sign = sqljob.Parameter{Type: "BIGINT", Value: []byte(sign + t)}, ""
		default:
			words = append(words, t)
			continue
		}
		p.literals = append(p.literals, literal)
		words = append(words, "$"+strconv.Itoa(highest+len(p.literals)))
	}
	p.text = strings.Join(words, " ")
	return p
}

// pickParameters returns those of the statement's pick, given its own.
func (s *statement) pickParameters(own []sqljob.Parameter) []sqljob.Parameter {
	return append(own[:s.highest:s.highest], s.pick.literals...)
}

// shape returns what statements with the same plain read have in common, or "" if s cannot be one.
func (s *statement) shape() string {
	if s.pick == nil || len(s.oids) < s.highest {
		return ""
	}
	if s.pick.shape == "" {
		s.pick.shape = s.pick.text
		for _, p := range s.pickParameters(s.placeholders) {
			s.pick.shape += "\x00" + p.Type
		}
	}
	return s.pick.shape
}

// plainRead is a query that the workers of a table answer without a job.
type plainRead struct {
	*sqljob.PlainRead
	columns []column
	seen    time.Time // when the table last was as planned
}

// planRead returns nil unless a statement is a plain read.
func (c *conn) planRead(ctx context.Context, s *statement) (*plainRead, error) {
	if s.shape() == "" {
		return nil, nil
	}
	a, err := c.session.Plan(ctx, sqlgateway.Statement{Text: s.pick.text, Parameters: s.pickParameters(s.placeholders)})
	if delete(c.reads, s.shape()); err != nil || a.Read == nil {
		return nil, err
	}
	read := &plainRead{PlainRead: a.Read, seen: time.Now()}
	if read.columns, err = resultColumns(a.Columns, false); err != nil {
		return nil, err
	}
	if len(c.reads) >= maxReads {
		clear(c.reads)
	}
	if len(s.shape()) <= maxReadText {
		c.reads[s.shape()] = read
	}
	return read, nil
}

// recentRead is planRead for drivers that have a statement described each time that they run it.
func (c *conn) recentRead(ctx context.Context, s *statement) (*plainRead, error) {
	if read := c.reads[s.shape()]; read != nil && time.Since(read.seen) < describedFor {
		return read, nil
	}
	return c.planRead(ctx, s)
}

// read plans a statement, and begins it if it is a plain read. Otherwise it returns nil.
func (c *conn) read(ctx context.Context, p *portal) (*result, error) {
	read, err := c.planRead(ctx, p.statement)
	if read == nil {
		return nil, err
	}
	return c.beginRead(ctx, read, p)
}

// readAgain begins a plain read that was planned before, or returns nil.
func (c *conn) readAgain(ctx context.Context, p *portal) (*result, error) {
	read := c.reads[p.shape()]
	if read == nil {
		return nil, nil
	}
	r, err := c.beginRead(ctx, read, p)
	if err != nil && core.KindOf(err) == core.NotFound { // The name may mean something else by now.
		return nil, nil
	}
	return r, err
}

// beginRead returns nil if the planner must judge the key, or the table has changed.
func (c *conn) beginRead(ctx context.Context, read *plainRead, p *portal) (_ *result, err error) {
	r := &result{columns: read.columns, next: noRows}
	parameters := p.pickParameters(p.parameters)
	isNull := func(k sqljob.KeyPart) bool { return parameters[k.Parameter-1].Value == nil }
	if slices.ContainsFunc(read.Key, isNull) {
		return r, nil
	}
	key, ok := packKey(read.Key, parameters)
	if !ok {
		return nil, nil
	}
	var rows *tablereader.Rows
	if read.Key != nil {
		rows, err = c.Tables.Lookup(ctx, read.Topic, key)
	} else {
		// A scan outlasts the message that begins it, and ends when a message that reads it is canceled.
		var scanning context.Context
		scanning, r.interrupt = context.WithCancel(context.WithoutCancel(ctx))
		detach := context.AfterFunc(ctx, r.interrupt)
		rows, err = c.Tables.Scan(scanning, read.Topic)
		detach()
	}
	r.close = func() {
		if rows != nil {
			rows.Close()
		}
		if r.interrupt != nil {
			r.interrupt()
		}
	}
	if err != nil || !read.fits(rows) {
		r.close()
		delete(c.reads, p.shape())
		return nil, err
	}
	read.seen, r.next = time.Now(), c.pickColumns(read, rows)
	return r, nil
}

func (c *conn) pickColumns(read *plainRead, rows *tablereader.Rows) func(context.Context) ([]any, error) {
	left, stored, row := read.Limit, make([]string, len(read.Stored)), make([]any, len(read.Columns))
	return func(context.Context) ([]any, error) {
		if left == 0 {
			return nil, io.EOF
		}
		packed, err := rows.Next()
		if err != nil {
			return nil, err
		}
		left--
		for i := range stored {
			stored[i], packed = vector.Cut(packed)
		}
		for i, at := range read.Columns {
			value := stored[at]
			row[i] = c.unpack(read.columns[i].Type, &value)
		}
		return row, nil
	}
}

// fits reports whether a table still is as it was planned.
func (read *plainRead) fits(rows *tablereader.Rows) bool {
	return slices.EqualFunc(read.Stored, rows.Columns, func(a sqljob.Column, b tablewire.Column) bool {
		return a.Name == b.Name && a.Type == strings.TrimSuffix(b.Type, " NOT NULL")
	}) && (read.Key == nil ||
		slices.EqualFunc(read.Key, rows.Key, func(a sqljob.KeyPart, name string) bool { return a.Column == name }))
}

func packKey(parts []sqljob.KeyPart, parameters []sqljob.Parameter) (key []byte, ok bool) {
	for _, part := range parts {
		text := string(parameters[part.Parameter-1].Value)
		if !part.Integer {
			key = vector.Pack(key, vector.Strings, vector.Value{Str: text})
			continue
		}
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return nil, false
		}
		key = vector.PackInt(key, n)
	}
	return key, true
}
