package mirror

import (
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sys/lazy"
)

// Expressions have the meaning of SQL, whereas Flink CDC translates them to Java. These warnings name the differences.
const (
	likeWarning = "LIKE takes a pattern of SQL here, but a regular expression in Flink CDC: write " +
		"REGEXP(text, pattern) for that, or add ESCAPE '!' to mean SQL's"
	negationWarning = "<>, NOT IN and NOT of a comparison are not true for NULL here, but they are in Flink CDC: " +
		"add OR with IS NULL to accept such rows, or AND with IS NOT NULL to reject them"
	unknownWarning = "a comparison with NULL is NULL here, but true or false in Flink CDC: use COALESCE on its operands"
	concatWarning  = "CONCAT and || are NULL here if an argument is, but Flink CDC inserts the text null: use COALESCE"
	equalWarning   = "= and <> compare values of different types here, such as a BIGINT and 1, but in Flink CDC those " +
		"are never equal: CAST both sides to one type"
	groupWarning = "parentheses and IF group their operands here, but Flink CDC drops that grouping next to another " +
		"operator: check that the expression means what you want"
	trimWarning = "TRIM removes spaces or the given characters here, but in Flink CDC always spaces, tabs and line " +
		"breaks at both ends: use REGEXP_REPLACE for that"
	lengthWarning   = "CHAR_LENGTH and SUBSTRING count an emoji as one character here, but as two in Flink CDC"
	castTextWarning = "CAST of a text follows SQL here and fails the table for a bad value, but Flink CDC reads other " +
		"spellings and gives NULL or false: use TRY_CAST for NULL"
	castLengthWarning = "CAST cuts or pads a value to the length of its type here, but Flink CDC ignores that length"
	spellingWarning   = "CAST to a text spells booleans, fractions and times as SQL does here, but as Java does in " +
		"Flink CDC: use CASE or DATE_FORMAT"
	scaleWarning = "a computed DECIMAL gets the scale of SQL here, but Flink CDC may round it otherwise, shift its " +
		"point, or give NULL for more than 19 digits"
	parseTimeWarning = "a text that does not have exactly the format of a time, or is no valid time, may give another " +
		"result than in Flink CDC"
	formatWarning = "a time format with other letters than y, M, d, H, h, m, s, a and SSS may give another text in " +
		"Flink CDC"
	calendarWarning = "TIMESTAMPADD and TIMESTAMPDIFF follow SQL here, but Flink CDC drops microseconds, counts begun " +
		"months and years, and treats daylight saving time differently"
	zoneWarning      = "times are in UTC here, but in the machine's zone in Flink CDC: set local-time-zone in pipeline"
	namespaceWarning = "__namespace_name__ is the database here, but by default has no value in Flink CDC"
)

// nullAs says what the place of a condition makes of NULL. Its negative is that for the place under a NOT.
type nullAs int

const (
	asFalse nullAs = iota - 1
	asNull
	asTrue
)

// review collects the warnings about some expressions.
type review struct {
	*Pipeline
	visible map[string]*expr.Expr // nil if the table is not known
	found   []string
}

func (r *review) warnIf(differs bool, warning string) {
	if differs && !slices.Contains(r.found, warning) {
		r.found = append(r.found, warning)
	}
}

// visit takes the columns that the conditions around an expression have tested for NULL.
func (r *review) visit(e *syntax.Expr, place nullAs, tested []string) {
	switch {
	case e == nil:
		return
	case e.Kind == syntax.Name:
		r.warnIf(nameOf(e) == "__namespace_name__" && r.tables.database != "", namespaceWarning)
	case e.Kind == syntax.Cast && e.Text == "CAST":
		r.checkCast(r.typeOf(e.Args[0]), e.Type)
	case e.Kind == syntax.Call:
		r.checkNulls(e, place, tested)
		r.checkGrouping(e)
		r.checkCall(e)
		r.warnIf(r.changesScale(e), scaleWarning)
	}
	for _, arg := range e.Args {
		if e.Text == "OR" && isCall(arg, "IS NULL") || e.Text == "AND" && isCall(arg, "IS NOT NULL") {
			tested = append(slices.Clip(tested), nameOf(arg.Args[0]))
		}
	}
	for i, arg := range e.Args {
		r.visit(arg, placeOfArgument(e, i, place), tested)
	}
}

func isCall(e *syntax.Expr, names ...string) bool {
	return e.Kind == syntax.Call && slices.Contains(names, e.Text)
}

func nameOf(e *syntax.Expr) string { return strings.Join(e.Path, ".") }

func placeOfArgument(e *syntax.Expr, i int, outer nullAs) nullAs {
	switch {
	case isCall(e, "AND", "OR"), slices.Contains(resultsOf(e), e.Args[i]) && e.Text != "COALESCE":
		return outer
	case isCall(e, "NOT"):
		return -outer
	case isCall(e, "IS TRUE", "IF", "CASE"):
		return asFalse
	case isCall(e, "IS FALSE"):
		return asTrue
	}
	return asNull
}

// resultsOf returns the arguments among which a call chooses, if it does so.
func resultsOf(e *syntax.Expr) (results []*syntax.Expr) {
	last := len(e.Args) - 1
	for i, arg := range e.Args {
		isBranch := isCall(e, "CASE", "CASE OF") && (i == last || (last-i)%2 == 1)
		if isCall(e, "COALESCE") || i > 0 && (isBranch || isCall(e, "IF")) {
			results = append(results, arg)
		}
	}
	return results
}

func mayBeNull(e *syntax.Expr, tested []string) bool {
	switch {
	case e.Kind == syntax.Name:
		return !slices.Contains(tested, nameOf(e))
	case e.Kind == syntax.Null, isCall(e, "NULLIF"):
		return true
	case isCall(e, "IS NULL", "IS NOT NULL", "IS TRUE", "IS FALSE"):
		return false
	case isCall(e, "COALESCE"):
		return !slices.ContainsFunc(e.Args, func(arg *syntax.Expr) bool { return !mayBeNull(arg, tested) })
	case resultsOf(e) != nil:
		return anyMayBeNull(resultsOf(e), tested)
	}
	return anyMayBeNull(e.Args, tested)
}

func anyMayBeNull(all []*syntax.Expr, tested []string) bool {
	return slices.ContainsFunc(all, func(e *syntax.Expr) bool { return mayBeNull(e, tested) })
}

// checkNulls finds the calls that are NULL here, and have a value in Flink CDC that makes a difference in their place.
func (r *review) checkNulls(e *syntax.Expr, place nullAs, tested []string) {
	if !anyMayBeNull(e.Args, tested) {
		return
	}
	switch e.Text {
	case "=", "<>", "<", "<=", ">", ">=", "BETWEEN", "IN":
		r.warnIf(place == asNull || e.Text == "IN" && anyMayBeNull(e.Args[1:], tested), unknownWarning)
		r.warnIf(place != asNull && (place == asFalse) == (e.Text == "<>"), negationWarning)
	case "CONCAT", "||":
		r.warnIf(true, concatWarning)
	}
}

// javaPrecedence has the calls that become operators of Java. Flink CDC writes their operands without parentheses.
var javaPrecedence = map[string]int{
	"IF": 1, "OR": 2, "AND": 3, "IS NULL": 4, "IS NOT NULL": 4, "IS TRUE": 4, "IS FALSE": 4,
	"+": 5, "-": 5, "*": 6, "/": 6, "%": 6, "NOT": 7,
}

func (r *review) checkGrouping(e *syntax.Expr) {
	outer := javaPrecedence[e.Text]
	for i, arg := range e.Args {
		inner := javaPrecedence[arg.Text]
		if arg.Kind != syntax.Call || inner == 0 || e.Text == "NOT" && strings.HasPrefix(arg.Text, "IS ") {
			continue
		}
		isCondition := isCall(e, "IF", "CASE") && !slices.Contains(resultsOf(e), arg)
		isRightOperand := i > 0 && inner == outer && isCall(e, "-", "*", "/", "%") && (e.Text != "*" || arg.Text != "*")
		testsATest := inner == outer && strings.HasPrefix(e.Text, "IS ")
		r.warnIf(inner < outer || testsATest || isRightOperand || isCondition && arg.Text == "IF", groupWarning)
	}
}

var plainTimeFormat = lazy.Regexp(`^([yMdHhmsa]|[^A-Za-z']|'[^']*'|SSS\b)*$`)

func (r *review) checkCall(e *syntax.Expr) {
	switch e.Text {
	case "LIKE":
		r.warnIf(len(e.Args) == 2, likeWarning)
	case "=", "<>":
		r.warnIf(r.differInJava(e.Args), equalWarning)
	case "CASE OF":
		for _, arg := range e.Args {
			r.warnIf(isCall(arg, "WHEN") && r.differInJava(slices.Concat(e.Args[:1], arg.Args)), equalWarning)
		}
	case "TRIM":
		r.warnIf(true, trimWarning)
	case "CHAR_LENGTH", "SUBSTR", "SUBSTRING":
		r.warnIf(true, lengthWarning)
	case "<", "<=", ">", ">=", "BETWEEN", "IN":
		r.warnIf(r.hasArgument(e, types.Type.IsText) && r.hasArgument(e, types.Type.IsNumeric), castTextWarning)
	case "TO_DATE", "TO_TIMESTAMP", "UNIX_TIMESTAMP":
		r.warnIf(len(e.Args) > 0, parseTimeWarning)
	case "DATE_FORMAT", "FROM_UNIXTIME":
		r.warnIf(len(e.Args) > 1 && (e.Args[1].Kind != syntax.String || !plainTimeFormat().MatchString(e.Args[1].Text)),
			formatWarning)
	case "TIMESTAMPADD", "TIMESTAMPDIFF":
		r.warnIf(true, calendarWarning)
	}
	usesZone := isCall(e, "LOCALTIME", "LOCALTIMESTAMP", "CURRENT_TIME", "CURRENT_DATE", "FROM_UNIXTIME") ||
		len(e.Args) > 0 &&
			(e.Text == "UNIX_TIMESTAMP" || e.Text == "DATE_FORMAT" && r.typeOf(e.Args[0]).Kind == types.TimestampLTZ)
	r.warnIf(usesZone && !r.hasZone, zoneWarning)
}

func (r *review) checkCast(from, to types.Type) {
	r.warnIf(from.IsText() && !to.IsText(), castTextWarning)
	r.warnIf(to.IsText() && to.Precision < types.String().Precision, castLengthWarning)
	r.warnIf(to.IsTimestamp() && from.IsTimestamp() && to.Precision < from.Precision, castLengthWarning)
	r.warnIf(from.Kind == types.Float && to.Kind == types.Decimal, scaleWarning)
	const plainScale = 6 // Java gives smaller decimals an exponent.
	isTime := from.IsTimestamp() || from.Kind == types.Time
	r.warnIf(to.IsText() && (from.Kind == types.Boolean || isTime || from.Scale > plainScale), spellingWarning)
	r.warnIf(from.Kind == types.TimestampLTZ && to.Kind == types.Timestamp && !r.hasZone, zoneWarning)
}

// changesScale reports whether Java would compute a DECIMAL with another scale than its type has.
func (r *review) changesScale(e *syntax.Expr) bool {
	const mostDigits = 19 // Flink CDC may cut the type of a result to so many.
	t := r.typeOf(e)
	switch {
	case t.Kind != types.Decimal:
		return false
	case t.Precision > mostDigits:
		return true
	case isCall(e, "ROUND"):
		return len(e.Args) > 1 && e.Args[1].Text != strconv.Itoa(t.Scale)
	}
	isOther := func(arg types.Type) bool { return arg.Kind == types.Decimal && arg.Scale != t.Scale }
	return isCall(e, "/") || resultsOf(e) != nil && r.hasArgument(e, isOther)
}

func (r *review) hasArgument(e *syntax.Expr, is func(types.Type) bool) bool {
	return slices.ContainsFunc(e.Args, func(arg *syntax.Expr) bool { return is(r.typeOf(arg)) })
}

// typeOf returns the type of NULL for an expression whose columns are not known.
func (r *review) typeOf(e *syntax.Expr) types.Type {
	bound, err := bindOver(r.settings, r.visible, e)
	if err != nil {
		return types.Of(types.Null)
	}
	return bound.Type
}

// differInJava reports whether some values have different classes, or are decimals with different scales.
func (r *review) differInJava(all []*syntax.Expr) bool {
	var classes [][2]int
	for _, e := range all {
		t := plainType(r.typeOf(e))
		switch {
		case t.Kind == types.Null:
			continue
		case r.differInJava(resultsOf(e)):
			return true
		case e.Kind == syntax.Number && t.Kind == types.Decimal:
			t = types.Of(types.Double)
		case isCall(e, "+", "-", "*", "/", "%") && t.IsInteger():
			t = types.Of(max(t.Kind, types.Int))
		}
		classes = append(classes, [2]int{int(t.Kind), t.Scale})
	}
	return len(slices.Compact(classes)) > 1
}
