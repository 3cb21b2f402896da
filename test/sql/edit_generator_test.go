package sql

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// An editable is a generated script. Each of its parts has its text and, for the oracle, its meaning in Go. The tables
// sales and stock have facts: the first is insert-only, and the second is a changelog, as is shops.
type editable struct {
	amount      int // in amountTypes
	longQty     bool
	precision   int // of the column seen
	zone        int // hours east of UTC
	nullLiteral string
	path, name  int // of the table sales
	tuning      int // options and settings that are free to change
	inserts     []insert
	// An append-only table gets the IDs of the sales that pass a filter, unless that is negative.
	logFilter, logPath int
}

type insert struct {
	sink, topic       int
	changelog, joined bool
	shape             shape
	filter, key       int
	columns           [len(outputs)]bool
}

type shape int

const (
	aggregated shape = iota
	topOne           // the row of each key with the highest amount
	copyByID
)

// fact is a row of sales or stock. Its amount is in units of 0.0001, as are all numbers in a sink.
type fact struct {
	id, shop, qty, amount, epoch, seen int64
	note                               string
	noNote                             bool
	region                             int64 // after the join
	arrival                            int
}

const unit = 10_000

var amountTypes = []struct{ precision, scale int }{{10, 2}, {20, 2}, {12, 4}, {24, 3}, {28, 4}}

func pow10(n int) int64 { return [...]int64{1, 10, 100, 1000, 10_000, 100_000, 1_000_000}[n] }

// decoded returns a fact as the source of a script reads it.
func (s *editable) decoded(f fact, changelog bool) fact {
	step := pow10(4 - amountTypes[s.amount].scale)
	f.amount = (f.amount + step/2) / step * step
	f.seen -= f.seen % pow10(6-s.precision)
	f.noNote = !changelog && f.note == s.nullLiteral
	return f
}

func (s *editable) local(f fact) time.Time { return time.Unix(f.epoch+int64(s.zone)*3600, 0).UTC() }

// A part of a query that is joined needs the table shops.
var (
	filters = []struct {
		sql    string
		joined bool
		holds  func(*editable, fact) bool
	}{
		{"TRUE", false, func(*editable, fact) bool { return true }},
		{"amount > 1.505", false, func(_ *editable, f fact) bool { return f.amount > 15_050 }},
		{"note IS NOT NULL", false, func(_ *editable, f fact) bool { return !f.noNote }},
		{"FROM_UNIXTIME(epoch, 'HH') < '14'", false, func(s *editable, f fact) bool { return s.local(f).Hour() < 14 }},
		{"region > 0", true, func(_ *editable, f fact) bool { return f.region > 0 }},
		{"qty > region", true, func(_ *editable, f fact) bool { return f.qty > f.region }},
	}
	groupKeys = []struct {
		sql    string
		joined bool
		of     func(*editable, fact) any
	}{
		{"shop", false, func(_ *editable, f fact) any { return f.shop }},
		{"MOD(qty, 3)", false, func(_ *editable, f fact) any { return f.qty % 3 }},
		{"FROM_UNIXTIME(epoch, 'dd')", false, func(s *editable, f fact) any { return s.local(f).Format("02") }},
		{amountAsText, false, func(s *editable, f fact) any {
			return fmt.Sprintf("%d.%04d", f.amount/unit, f.amount%unit)[:2+amountTypes[s.amount].scale]
		}},
		{"region", true, func(_ *editable, f fact) any { return f.region }},
	}
)

const (
	amountAsText    = "CAST(amount AS STRING)"
	unjoinedFilters = 4 // the first ones
)

// output is a column of a sink after its key. It is an aggregate, or else the value of one row.
type output struct {
	aggregate, plain string
	value            func(fact) int64
	combine          func([]int64) int64
}

var outputs = [...]output{
	{"COUNT(*)", "1", func(fact) int64 { return unit }, total},
	{"SUM(amount)", "amount", amountOf, total},
	{"MAX(amount)", "amount + 0", amountOf, slices.Max[[]int64]},
	{"COUNT(DISTINCT amount)", "amount", amountOf, func(all []int64) int64 {
		return unit * int64(len(slices.Compact(slices.Sorted(slices.Values(all)))))
	}},
	{"SUM(amount * qty)", "amount * qty", func(f fact) int64 { return f.amount * f.qty }, total},
	{"COUNT(note)", "IF(note IS NULL, 0, 1)", func(f fact) int64 { return map[bool]int64{false: unit}[f.noNote] }, total},
	{"MIN(seen)", "seen", func(f fact) int64 { return f.seen }, slices.Min[[]int64]},
}

func amountOf(f fact) int64 { return f.amount }

func total(all []int64) (sum int64) {
	for _, x := range all {
		sum += x
	}
	return sum
}

func (s *editable) table(in insert) string {
	if in.changelog {
		return "stock"
	}
	return fmt.Sprint("sales", s.name)
}

func (in insert) name() string { return fmt.Sprint("out", in.sink) }

func (in insert) target() string { return fmt.Sprint(in.name(), "-", in.topic) }

func (s *editable) text() string {
	var b strings.Builder
	t := amountTypes[s.amount]
	columns := fmt.Sprintf("(id INT, shop INT, qty %s, amount DECIMAL(%d, %d), epoch BIGINT, seen TIMESTAMP(%d), "+
		"note STRING)", map[bool]string{false: "INT", true: "BIGINT"}[s.longQty], t.precision, t.scale, s.precision)
	b.WriteString("SET 'table.exec.sink.not-null-enforcer' = 'DROP'; ") // a key may be of a column that starts empty
	fmt.Fprintf(&b, "SET 'table.local-time-zone' = 'GMT+%02d:00'; SET 'table.exec.batch-rows' = '%d';\n"+
		"CREATE TABLE sales%d %s WITH ('connector' = 'filesystem', 'path' = 'sales%d', 'format' = 'csv',\n"+
		"  'csv.null-literal' = '%s', 'source.monitor-interval' = '%[2]d s');\n"+
		"CREATE TABLE stock %[4]s WITH (%[7]s 'stock');\nCREATE TABLE shops (code INT, region INT) WITH (%[7]s 'shops');\n",
		s.zone, 1+s.tuning, s.name, columns, s.path, s.nullLiteral, "'connector' = 'kafka', 'format' = 'debezium-json', "+
			"'properties.bootstrap.servers' = '127.0.0.1:1', 'scan.startup.mode' = 'earliest-offset', 'topic' =")
	var statements []string
	for _, in := range s.inserts {
		fmt.Fprintf(&b, "CREATE TABLE %s (k STRING PRIMARY KEY NOT ENFORCED, %s c%d TIMESTAMP(6))\n"+
			"  WITH ('connector' = 'upsert-kafka', 'topic' = '%s', 'properties.bootstrap.servers' = '127.0.0.1:1',\n"+
			"  'key.format' = 'json', 'value.format' = 'json', 'properties.linger.ms' = '%d');\n",
			in.name(), numberColumns(), len(outputs)-1, in.target(), s.tuning)
		statements = append(statements, "\n"+s.statement(in))
	}
	if s.logFilter >= 0 {
		fmt.Fprintf(&b, "CREATE TABLE log (id INT) WITH ('connector' = 'filesystem', 'path' = 'log%d', 'format' = 'csv');\n",
			s.logPath)
		statements = append(statements, fmt.Sprintf("\nINSERT INTO log SELECT id FROM sales%d WHERE %s", s.name,
			filters[s.logFilter].sql))
	}
	return b.String() + set(statements...)
}

func numberColumns() (text string) {
	for i := range len(outputs) - 1 {
		text += fmt.Sprintf("c%d DECIMAL(18, 4), ", i)
	}
	return text
}

func (s *editable) statement(in insert) string {
	key, from := groupKeys[in.key].sql, " FROM "+s.table(in)
	if in.joined {
		from += " JOIN shops ON shop = code"
	}
	from += " WHERE " + filters[in.filter].sql
	switch in.shape {
	case aggregated:
		from += " GROUP BY " + key
	case topOne:
		from = " FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY " + key + " ORDER BY amount DESC, id) AS n" + from +
			") WHERE n = 1"
	case copyByID:
		key = "id"
	}
	names, values := "k", "CAST("+key+" AS STRING)"
	for i, o := range outputs {
		value := o.plain
		if in.columns[i] {
			if in.shape == aggregated {
				value = o.aggregate
			}
			names, values = fmt.Sprint(names, ", c", i), values+", "+value
		}
	}
	return "INSERT INTO " + in.name() + " (" + names + ") SELECT " + values + from
}

func newInsert(r *rand.Rand, sink int) insert {
	in := insert{
		sink: sink, changelog: r.IntN(2) == 0, joined: r.IntN(2) == 0, shape: shape(max(r.IntN(5)-2, 0)),
		filter: r.IntN(2) * r.IntN(len(filters)), key: r.IntN(len(groupKeys)),
	}
	for i := range in.columns {
		in.columns[i] = r.IntN(2) == 0
	}
	in.columns[r.IntN(len(outputs))] = true
	return in.valid()
}

func (in insert) valid() insert {
	in.joined = in.joined || filters[in.filter].joined || groupKeys[in.key].joined
	return in
}

func newEditable(r *rand.Rand) *editable {
	s := &editable{amount: r.IntN(2) * r.IntN(3), precision: 3 * r.IntN(2), nullLiteral: "x"}
	s.logFilter = max(r.IntN(3*unjoinedFilters)-2*unjoinedFilters, -1)
	for sink := range 1 + r.IntN(2) {
		s.inserts = append(s.inserts, newInsert(r, sink))
	}
	return s
}

// edited returns a script that differs in one thing. harmless says that no consent may be needed for it.
func (s *editable) edited(r *rand.Rand) (_ *editable, what string, harmless bool) {
	next := *s
	next.inserts = slices.Clone(s.inserts)
	in := &next.inserts[r.IntN(len(s.inserts))]
	other := func(current, n int) int { return (current + 1 + r.IntN(n-1)) % n }
	none := func(test func(insert) bool) bool { return !slices.ContainsFunc(s.inserts, test) }
	insertOnly := none(func(in insert) bool { return in.changelog })
	kinds := 19
	if s.logFilter >= 0 {
		kinds += 4
	}
	switch r.IntN(kinds) {
	case 19, 20:
		what, next.logFilter = "the filter of an append-only table", other(s.logFilter, unjoinedFilters)
	case 21, 22:
		what, next.logPath = "the path of an append-only table", s.logPath+1
	case 0, 1, 2:
		what, next.amount = "the type of amount", other(s.amount, len(amountTypes))
		from, to := amountTypes[s.amount], amountTypes[next.amount]
		harmless = to.scale >= from.scale && to.precision-to.scale >= from.precision-from.scale &&
			none(func(in insert) bool {
				if to.scale == from.scale { // the cast for the sink may overflow now
					return in.changelog && !in.joined && in.shape == copyByID
				}
				return in.changelog || groupKeys[in.key].sql == amountAsText
			})
	case 3, 4:
		what, next.precision = "the precision of seen", 3*other(s.precision/3, 3)
		harmless = next.precision > s.precision && insertOnly
	case 5:
		what, next.longQty, harmless = "the type of qty", !s.longQty, !s.longQty && insertOnly
	case 6, 7:
		what, next.zone = "the time zone", 9-s.zone
	case 8:
		what, next.nullLiteral = "an option of a format", cmp.Or(map[string]string{"x": "y"}[s.nullLiteral], "x")
	case 9, 18:
		what, next.path, next.name = "the path of a source, and maybe its name", s.path+1, s.name+r.IntN(2)
	case 10:
		what, next.tuning, harmless = "free options", s.tuning+1, true
	case 11:
		what, in.topic = "the topic of a sink", in.topic+1
	case 12:
		what, in.filter = "a filter", other(in.filter, len(filters))
	case 13:
		what, in.key = "a key", other(in.key, len(groupKeys))
	case 14, 15:
		i := r.IntN(len(outputs))
		what, in.columns[i] = "a column", !in.columns[i]
	case 16:
		what, in.joined = "a join", !in.joined
	default:
		what, next.inserts = "a statement", append(next.inserts, newInsert(r, s.inserts[len(s.inserts)-1].sink+1))
		if len(s.inserts) > 1 {
			next.inserts = next.inserts[1:len(s.inserts)]
		}
	}
	*in = in.valid()
	return &next, what, harmless
}
