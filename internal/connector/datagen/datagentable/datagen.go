// Package datagentable has the SQL connectors datagen and faker, which invent rows. Each reader belongs to one task.
package datagentable

import (
	"context"
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/internal/engine/flush"
	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

func init() {
	connect.Register("datagen", newGenerator, func(map[string]string) connect.Traits {
		return connect.Traits{IgnoresZone: true, EndsEarly: true}
	})
}

const (
	maxGeneratedLength = 1 << 20
	// batchBytes is the length of the strings after which a batch ends, however few rows it has.
	batchBytes = 1 << 20
)

// generator is the connector datagen. Apart from times, a value depends only on the job, its row and its column, so
// that a restore repeats it.
type generator struct {
	*connect.Table
	options *option.Values
	rate    int64
	count   uint64 // math.MaxUint64: no end
	values  []generate
}

// generate makes a value of a row.
type generate func(r *generatedRow) vector.Value

type generatedRow struct {
	*rand.Rand
	number uint64
	now    time.Time
	err    error // of a value that could not be made
	limit  int64 // of its bytes; 0: none
}

// fits fails the row if it has too many bytes.
func (r *generatedRow) fits(bytes int) bool {
	if r.limit > 0 && int64(bytes) > r.limit && r.err == nil {
		r.err = fmt.Errorf("generate row %d: %w", r.number, memory.RecordTooLarge(int64(bytes), r.limit))
	}
	return r.err == nil
}

var datagenOptions = option.Declare("datagen", "In a key, * is a column, followed for a nested type by `.element`, "+
	"`.key`, `.value` or the name of a field.",
	option.Integer("rows-per-second", "10000", 1, math.MaxInt64, "The rate of all subtasks together").
		OnEdit(option.IsFree),
	option.Integer("number-of-rows", "", 0, math.MaxInt64, "The number of rows, by default without end").
		OnEdit(option.IsFree),
	option.Choice("fields.*.kind", "random", "How values are made. The table ends with its shortest sequence",
		"random", "sequence"),
	option.Integer("fields.*.start", "", math.MinInt64, math.MaxInt64, "The first value of a sequence"),
	option.Integer("fields.*.end", "", math.MinInt64, math.MaxInt64, "The last value of a sequence"),
	option.Text("fields.*.min", "", "The least random number, by default that of an integer type, or else 0"),
	option.Text("fields.*.max", "", "The greatest random number, by default that of the type"),
	option.Integer("fields.*.length", "", 0, maxGeneratedLength,
		"The length of a string, by default that of its type or else 100, or of a collection, by default 3"),
	option.Flag("fields.*.var-len", "false", "Strings have a random length, up to that one"),
	option.Duration("fields.*.max-past", "0 s", "How far a time may lie before the present"),
	option.Text("fields.*.null-rate", "0", "The share of values that are NULL, from 0 to 1"),
)

// generatorOf returns a generator that lacks only its values.
func generatorOf(t *connect.Table, o *option.Values) *generator {
	g := &generator{Table: t, options: o, rate: o.Integer("rows-per-second"), count: math.MaxUint64}
	if o.IsSet("number-of-rows") {
		g.count = uint64(o.Integer("number-of-rows"))
	}
	return g
}

func newGenerator(t *connect.Table, all *option.Reader) connect.Connector {
	g := generatorOf(t, all.Use(datagenOptions, ""))
	for _, c := range t.Columns {
		g.values = append(g.values, g.field("fields."+c.Name+".", c.Type))
	}
	return g
}

// integer reads an option whose default and limits depend on its column.
func (g *generator) integer(key string, fallback, least, most int64) int64 {
	n := g.options.Integer(key)
	if !g.options.IsSet(key) {
		return fallback
	}
	if n < least || n > most {
		g.options.Invalid(key, option.WholeNumber(least, most))
		return fallback
	}
	return n
}

// field reads the options that begin with prefix.
func (g *generator) field(prefix string, t types.Type) generate {
	if g.options.Choice(prefix+"kind") == "sequence" {
		return g.sequence(prefix, t)
	}
	return g.withNulls(prefix, t, g.random(prefix, t))
}

// withNulls makes the share of values NULL that the option null-rate asks for.
func (g *generator) withNulls(prefix string, t types.Type, random generate) generate {
	o := g.options
	nullRate := option.ReadParsed(o, prefix+"null-rate", "a number from 0 to 1", func(s string) (float64, bool) {
		f, err := strconv.ParseFloat(s, 64)
		return f, err == nil && f >= 0 && f <= 1
	})
	if nullRate > 0 && t.NotNull {
		o.Invalid(prefix+"null-rate", "0, because the column is NOT NULL")
	}
	return func(r *generatedRow) vector.Value {
		if nullRate > 0 && r.Float64() < nullRate {
			return vector.Value{Null: true}
		}
		return random(r)
	}
}

func (g *generator) sequence(prefix string, t types.Type) generate {
	o := g.options
	if !t.IsNumeric() && !t.IsText() {
		o.Failf(prefix+"kind", "a sequence needs a number or a string, not a %s", t)
	}
	convert := func(n int64) (x vector.Value, err error) {
		if t.Kind == types.BigInt {
			return vector.Value{Int: n}, nil
		}
		err = codec.ParseScalar(&t, strconv.FormatInt(n, 10), &x)
		return x, err
	}
	bound := func(key string, least int64) int64 {
		o.Require(key)
		n := g.integer(key, least, least, math.MaxInt64)
		if _, err := convert(n); err != nil && o.All.Missing == nil {
			o.Failf(key, "option '%s': %w", key, err)
		}
		return n
	}
	start := bound(prefix+"start", math.MinInt64)
	g.count = min(g.count, min(uint64(bound(prefix+"end", start)-start), math.MaxUint64-2)+1)
	return func(r *generatedRow) vector.Value {
		x, _ := convert(start + int64(r.number)) // both ends fit
		return x
	}
}

func (g *generator) random(prefix string, t types.Type) generate {
	switch {
	case t.Kind == types.Boolean:
		return func(r *generatedRow) vector.Value { return vector.Value{Int: r.Int64N(2)} }
	case t.IsFloat():
		return g.randomFloat(prefix, t)
	case t.IsNumeric(), t.Kind == types.IntervalMonths, t.Kind == types.IntervalDayTime:
		return g.randomExact(prefix, t)
	case vector.ClassOf(t) == vector.Strings:
		return g.randomString(prefix, t)
	case t.IsNested():
		return g.randomNested(prefix, t)
	}
	maxPast := g.options.Duration(prefix + "max-past")
	return func(r *generatedRow) vector.Value {
		x := g.Timestamp(&t, r.now.Add(-time.Duration(r.Int64N(int64(maxPast)+1))))
		switch t.Kind {
		case types.Date:
			x.Int = calendar.FloorDiv(x.Int, calendar.Day)
		case types.Time:
			x.Int = calendar.FloorMod(x.Int, calendar.Day)
		default:
		}
		return x
	}
}

// bounds reads min and max as values of a type. A DECIMAL must fit 64 bits without its point.
func (g *generator) bounds(prefix string, t types.Type, least, most vector.Value) (_, _ vector.Value) {
	parse := func(s string) (x vector.Value, ok bool) {
		err := codec.ParseScalar(&t, s, &x)
		return x, err == nil && (vector.ClassOf(t) != vector.Wide || x.High == x.Int>>63)
	}
	want := "a " + t.WithNotNull(false).String()
	if vector.ClassOf(t) == vector.Wide {
		want += " of at most 18 digits"
	}
	if x := option.ReadParsed(g.options, prefix+"min", want, parse); g.options.IsSet(prefix + "min") {
		least = x
	}
	if x := option.ReadParsed(g.options, prefix+"max", want, parse); g.options.IsSet(prefix + "max") {
		most = x
	}
	if least.Int > most.Int || least.Float > most.Float {
		g.options.Failf(prefix+"min", "option '%smin' is greater than '%smax'", prefix, prefix)
	}
	return least, most
}

func (g *generator) randomFloat(prefix string, t types.Type) generate {
	limit := math.MaxFloat64
	if t.Kind == types.Float {
		limit = math.MaxFloat32
	}
	least, most := g.bounds(prefix, t, vector.Value{}, vector.Value{Float: limit})
	return func(r *generatedRow) vector.Value {
		share := r.Float64()
		f := min(max(least.Float*(1-share)+most.Float*share, least.Float), most.Float)
		if t.Kind == types.Float {
			f = float64(float32(f))
		}
		return vector.Value{Float: f}
	}
}

func (g *generator) randomExact(prefix string, t types.Type) generate {
	least, most := int64(0), int64(math.MaxInt16) // of intervals
	if t.IsInteger() {
		most = math.MaxInt64 >> (64 - 8<<(t.Kind-types.TinyInt))
		least = -most - 1
	} else if t.Kind == types.Decimal {
		most = int64(math.Pow10(min(t.Precision, types.MaxShortDecimal))) - 1
	}
	from, to := g.bounds(prefix, t, vector.Value{Int: least}, vector.Value{Int: most})
	wide := vector.ClassOf(t) == vector.Wide
	return func(r *generatedRow) vector.Value {
		x := vector.Value{Int: int64(r.Uint64())}
		if n := uint64(to.Int-from.Int) + 1; n != 0 {
			x.Int = from.Int + int64(r.Uint64N(n))
		}
		if wide {
			x.High = x.Int >> 63
		}
		return x
	}
}

func (g *generator) randomString(prefix string, t types.Type) generate {
	most := int64(min(t.Precision, maxGeneratedLength))
	least, fallback := int64(0), most
	if t.Precision == types.MaxLength {
		fallback = 100
	}
	varies := g.options.Flag(prefix + "var-len")
	if t.Kind == types.Char || t.Kind == types.Binary {
		least = most
		if varies {
			g.options.Invalid(prefix+"var-len", "false, because the type has a fixed length")
		}
	}
	length := int(g.integer(prefix+"length", fallback, least, most))
	return func(r *generatedRow) vector.Value {
		n := length
		if varies && n > 0 {
			n = 1 + r.IntN(n)
		}
		b := make([]byte, n)
		for i := range b {
			b[i] = byte(r.Uint32())
			if t.IsText() {
				b[i] = "0123456789abcdef"[b[i]&15]
			}
		}
		return vector.Value{Str: string(b)}
	}
}

func (g *generator) randomNested(prefix string, t types.Type) generate {
	var parts []part
	add := func(name string, t types.Type) { parts = append(parts, packing(t, g.field(prefix+name+".", t))) }
	length := int64(1)
	if t.Kind != types.Row {
		length = g.integer(prefix+"length", 3, 0, 1<<10)
	}
	switch t.Kind {
	case types.Array:
		add("element", *t.Elem)
	case types.Map:
		add("key", *t.Key)
		add("value", *t.Elem)
	case types.Multiset:
		add("element", *t.Key)
		parts = append(parts, func(dst []byte, _ *generatedRow) []byte {
			return vector.Pack(dst, vector.Ints, vector.Value{Int: 1})
		})
	default:
		for _, f := range t.Fields {
			add(f.Name, f.Type)
		}
	}
	return nestedValue(t, length, parts)
}

// part appends a packed part of a nested value.
type part func(dst []byte, r *generatedRow) []byte

func packing(t types.Type, value generate) part {
	class := vector.ClassOf(t)
	return func(dst []byte, r *generatedRow) []byte { return vector.Pack(dst, class, value(r)) }
}

// nestedValue repeats some parts. It leaves out an entry whose key it has already.
func nestedValue(t types.Type, length int64, parts []part) generate {
	return func(r *generatedRow) vector.Value {
		var packed []byte
		var keys []string
		for range length {
			start := len(packed)
			for _, part := range parts {
				packed = part(packed, r)
			}
			if !r.fits(len(packed)) {
				break
			}
			if t.Key == nil {
				continue
			}
			if key, _ := vector.Cut(string(packed[start:])); slices.Contains(keys, key) {
				packed = packed[:start]
			} else {
				keys = append(keys, key)
			}
		}
		return vector.Value{Str: string(packed)}
	}
}

func (g *generator) Place() connect.Place              { return g.UnknownPlace() }
func (g *generator) History() (connect.History, error) { return g.NoHistory() }
func (*generator) Target() connect.Target              { return connect.Target{} }
func (*generator) Resources() connect.Resources        { return connect.Resources{} }
func (*generator) Sink(bool) (*connect.Sink, error)    { return nil, connect.ErrReadOnly }

func (g *generator) Source(columns []int) (*connect.Source, error) {
	numbers := datagen.Generate(func(n uint64) uint64 { return n }, datagen.Count(g.count),
		datagen.Rate(float64(g.rate)))
	src := stream.Source[vector.Batch]{Name: g.Connector(), Bounded: numbers.Bounded, Redistribute: true}
	src.Open = func(ctx *stream.RuntimeContext) (stream.Reader[vector.Batch], error) {
		inner, err := numbers.Open(ctx)
		if err != nil {
			return nil, err
		}
		seed := fnv.New64a()
		seed.Write([]byte(ctx.JobID().String() + g.Name))
		r := &generatedReader{
			Reader: inner, Positioner: inner.(stream.Positioner), table: g, columns: columns, ctx: ctx,
			batch: g.NewBatch(columns), seed: seed.Sum64(), memory: memory.Open(ctx.Context(), "generated rows"),
		}
		r.row.Rand, r.row.limit = rand.New(&r.source), r.memory.MaxRecord()
		return r, nil
	}
	return &connect.Source{Source: src}, g.CheckMetadata(nil)
}

// generatedReader makes a batch of the row numbers that are due.
type generatedReader struct {
	stream.Reader[uint64]
	stream.Positioner
	table   *generator
	columns []int
	ctx     *stream.RuntimeContext
	batch   *vector.Batch
	seed    uint64
	source  rand.PCG
	row     generatedRow
	memory  *memory.Account
}

// Committed implements flush.Source.
func (*generatedReader) Committed(context.Context) (flush.Reached, error) { return flush.Always, nil }

func (r *generatedReader) Next(v *vector.Batch) (int64, stream.Status, error) {
	r.batch.Reset()
	r.row.now = r.ctx.Now()
	bytes := 0
	for r.batch.Len < r.table.BatchRows && bytes < batchBytes {
		_, status, err := r.Reader.Next(&r.row.number)
		if err != nil || status != stream.Record && r.batch.Len == 0 {
			return 0, status, err
		}
		if status != stream.Record {
			break
		}
		before := bytes
		for i, c := range r.columns {
			const spread = 0x9E3779B97F4A7C15
			r.source.Seed(r.seed+uint64(c)*spread, r.row.number*spread)
			x := r.table.values[c](&r.row)
			if bytes += len(x.Str); !r.row.fits(bytes - before) {
				break
			}
			r.batch.Columns[i].Append(x)
		}
		if r.row.err != nil {
			return 0, stream.Record, stream.Permanent(r.row.err)
		}
		r.batch.EndRow(vector.Insert)
	}
	r.memory.Set(int64(bytes))
	v.Slice(r.batch, 0, r.batch.Len)
	return stream.NoTimestamp, stream.Record, nil
}
