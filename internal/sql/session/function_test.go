package session_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

var functionSeeds = flag.Int("function-seeds", prereq.Size(3, 8), "how many scripts TestGeneratedFunctions runs")

// term is an expression with its calls, and with those written out for some values of a, b and s.
type term struct {
	called  string
	inlined func(names map[string]string) string
}

type generatedFunction struct {
	name, returns string
	types         []string // of a, b and s
	body          term
}

type termMaker struct {
	*rand.Rand
	functions []generatedFunction
}

func composed(format string, parts ...term) term {
	spell := func(f func(term) string) string {
		var texts []any
		for _, part := range parts {
			texts = append(texts, f(part))
		}
		return fmt.Sprintf(format, texts...)
	}
	return term{spell(func(t term) string { return t.called }), func(names map[string]string) string {
		return spell(func(t term) string { return t.inlined(names) })
	}}
}

func named(name string) term {
	return term{name, func(names map[string]string) string { return names[name] }}
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func (m *termMaker) number(depth int) term {
	if depth == 0 {
		return oneOf(m.Rand, named("a"), named("b"), named("a"), named("b"), composed("2"), composed("1.75"),
			composed("CAST(NULL AS INT)"))
	}
	x, y := m.number(depth-1), m.number(m.IntN(depth))
	switch m.IntN(9) {
	case 0:
		return composed("(%s + %s)", x, y)
	case 1: // It is not deterministic, but its value is known.
		return composed("(%s - RAND_INTEGER(1))", x)
	case 2:
		return composed("CASE WHEN %s > 1 THEN %s ELSE 3 END", x, y)
	case 3:
		return composed("COALESCE(%s, %s)", x, y)
	case 4:
		return composed("CHAR_LENGTH(%s)", m.text(depth-1))
	case 5: // The division fails for the rows that the CASE in the function leaves out.
		quotient := composed("CAST(7 / CAST(%s AS INT) AS INT)", x)
		test := composed("CAST(%s AS INT) <> 0", x)
		return term{
			composed("twice_if(%s, %s)", test, quotient).called,
			composed("CASE WHEN %s THEN %[2]s + %[2]s END", test, quotient).inlined,
		}
	default:
		return m.call(depth, false, x)
	}
}

func (m *termMaker) text(depth int) term {
	if depth == 0 {
		return oneOf(m.Rand, named("s"), named("s"), composed("'xy'"))
	}
	if x := m.text(depth - 1); m.IntN(2) == 0 {
		return m.call(depth, true, x)
	}
	return composed("(%s || CAST(%s AS STRING))", m.text(depth-1), m.number(depth-1))
}

func (m *termMaker) call(depth int, isText bool, otherwise term) term {
	suitable := slices.DeleteFunc(slices.Clone(m.functions), func(f generatedFunction) bool {
		return strings.HasPrefix(f.name, "text") != isText
	})
	if len(suitable) == 0 {
		return otherwise
	}
	f, args := oneOf(m.Rand, suitable...), []term{m.number(depth - 1), m.number(0), m.text(0)}
	return term{composed(f.name+"(%s, %s, %s)", args...).called, func(names map[string]string) string {
		own := map[string]string{}
		for i, name := range []string{"a", "b", "s"} {
			own[name] = fmt.Sprintf("CAST(%s AS %s)", args[i].inlined(names), f.types[i])
		}
		if f.returns == "" {
			return f.body.inlined(own)
		}
		return fmt.Sprintf("CAST(%s AS %s)", f.body.inlined(own), f.returns)
	}}
}

// TestGeneratedFunctions compares queries with the same ones in which each call is written out.
func TestGeneratedFunctions(t *testing.T) {
	const rows = "CREATE VIEW t (a, b, s) AS VALUES (0, 1, 'p'), (1, 0, 'qr'), (2, 2, ''), " +
		"(-3, 5, CAST(NULL AS STRING)), (CAST(NULL AS INT), 4, 'stuv'), (7, CAST(NULL AS INT), 'w'), (2, 2, 'p');"
	for seed := range *functionSeeds {
		m := termMaker{Rand: rand.New(rand.NewPCG(uint64(seed), 1))}
		definitions := "CREATE FUNCTION twice_if(c BOOLEAN, v INT) RETURN CASE WHEN c THEN v + v END;\n"
		for i := range 4 {
			number := func() string { return oneOf(m.Rand, "INT", "BIGINT", "DECIMAL(12, 1)", "DOUBLE") }
			f := generatedFunction{
				fmt.Sprint("number", i), oneOf(m.Rand, number(), ""),
				[]string{number(), number(), oneOf(m.Rand, "STRING", "VARCHAR(1)", "CHAR(3)")}, m.number(2),
			}
			if i == 1 {
				f.name, f.returns, f.body = "text", oneOf(m.Rand, "VARCHAR(4)", ""), m.text(2)
			}
			definitions += fmt.Sprintf("CREATE FUNCTION %s(a %s, b %s, s %s) %s RETURN %s;\n", f.name, f.types[0], f.types[1],
				f.types[2], strings.TrimSuffix("RETURNS "+f.returns, "RETURNS "), f.body.called)
			m.functions = append(m.functions, f)
		}
		call := func() term { return m.call(2, false, term{}) }
		queries := composed(`SELECT %s, %s, %s FROM t; SELECT a, b FROM t WHERE %s > 2;
			SELECT %[5]s, COUNT(*), MAX(%[6]s) FROM t GROUP BY %[5]s;
			SELECT a, y FROM t LEFT JOIN (VALUES 1, 3) u (y) ON %[7]s > y`,
			call(), m.text(2), call(), call(), call(), call(), call())
		for _, mode := range []string{"batch", "streaming"} {
			set := "SET 'execution.runtime-mode' = '" + mode + "';"
			results := func(script string) map[string]int {
				changes, err := run(t, []byte(set+rows+script))
				if err != nil {
					t.Fatalf("seed %d: %v\n%s", seed, err, script)
				}
				counts := map[string]int{}
				for _, change := range changes {
					if counts[change[2:]] += map[byte]int{'+': 1, '-': -1}[change[0]]; counts[change[2:]] == 0 {
						delete(counts, change[2:])
					}
				}
				return counts
			}
			got := results(definitions + queries.called)
			want := results(queries.inlined(map[string]string{"a": "a", "b": "b", "s": "s"}))
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("seed %d in %s mode:\n%s%s\n got: %v\nwant: %v", seed, mode, definitions, queries.called, got, want)
			}
		}
	}
}

func TestFunctionsInSQL(t *testing.T) {
	c, s := newCluster(t), new(session.Script)
	c.expect(s, `SET 'execution.runtime-mode' = 'batch';
		CREATE TABLE t (n INT) WITH ('connector' = 'datagen', 'fields.n.kind' = 'sequence', 'fields.n.start' = '0',
			'fields.n.end' = '2999');
		CREATE FUNCTION Inc(a INT) RETURNS BIGINT LANGUAGE SQL RETURN a + 1;
		CREATE FUNCTION same(a DOUBLE) RETURN a = a AND a BETWEEN a AND a
			AND CASE a WHEN -1 THEN FALSE ELSE a IN (a, 9) END;
		CREATE FUNCTION later(c BOOLEAN, a DOUBLE) RETURN CASE WHEN c THEN a ELSE 0 END + CASE WHEN c THEN 0 ELSE a END = a;
		CREATE FUNCTION both_same(a DOUBLE, b DOUBLE) RETURN same(a + RAND()) AND later(b < 0.5, b + RAND()) AND a <> b;
		CREATE FUNCTION twice_if(c BOOLEAN, a INT) RETURN CASE WHEN c THEN a + a END;
		CREATE FUNCTION coin() RETURN CASE RAND_INTEGER(2) WHEN 0 THEN 'heads' WHEN 1 THEN 'tails' END;
		CREATE FUNCTION id() RETURN UUID();
		CREATE FUNCTION one_of(a INT, b INT) RETURN a`, "",

		"SELECT inc(1.9), INC('4'), inc(NULL), TYPEOF(inc(n)), inc.a FROM t, (SELECT 9 AS a) inc WHERE n = 0",
		"2,5,null,BIGINT,9",
		"SELECT n FROM t ORDER BY n LIMIT inc(inc(0))", "0|1",
		"SELECT one_of(n, n + 1) FROM t WHERE n < 1 GROUP BY one_of(n, n + 1)", "0",
		"SELECT inc(MAX(n)), inc(inc(MIN(n))) FROM t", "3000,2",
		"SELECT COUNT(*) FROM t WHERE same(RAND()) AND later(n % 3 = 0, RAND()) AND both_same(RAND(), RAND())", "3000",
		"SELECT COUNT(*) FROM t JOIN (VALUES 1) u (y) ON same(RAND() + n + y)", "3000",
		"SELECT COUNT(twice_if(n > 0, RAND_INTEGER(n))), MAX(twice_if(n > 0, RAND_INTEGER(n)) % 2) FROM t", "2999,0",
		"SELECT MAX(twice_if(n <> 7, 1 / n + RAND_INTEGER(1))) FROM t", "!division by zero",
		"SELECT COUNT(coin()), COUNT(DISTINCT coin()) FROM t", "3000,2",
		"SELECT COUNT(DISTINCT x) FROM (SELECT id() AS x FROM t UNION ALL SELECT id() FROM t) WHERE id() <> id()", "6000",
		"CREATE TABLE c WITH ('connector' = 'datagen') LIKE t; ALTER TABLE c ADD (m AS inc(n), ok AS same(RAND()));"+
			"SELECT MAX(m), MIN(ok) FROM c", "3000,TRUE",
		"CREATE VIEW v AS SELECT inc(1); CREATE OR REPLACE FUNCTION inc(`a` INT) RETURN a + -- more\n 2; SELECT * FROM v",
		"3",
		"CREATE FUNCTION IF NOT EXISTS inc() RETURN 0; SHOW CREATE FUNCTION INC",
		"CREATE FUNCTION `inc`(`a` INT)|RETURN a + -- more| 2",
		"SHOW USER FUNCTIONS LIKE 'i%'; SHOW FUNCTIONS LIKE 'inc'", "id|inc|inc",
		"CREATE FUNCTION m(s STRING, p STRING) RETURN s LIKE p ESCAPE '!'; SELECT m('a', 'a!')", "!ESCAPE",

		"CREATE FUNCTION f(a INT) RETURN a + n; SELECT f(n) FROM t", "!1:37: unknown column n",
		"CREATE FUNCTION f(a INT, a INT) RETURN 1", "!two parameters",
		"CREATE FUNCTION f(a INT) RETURN SUM(a)", "!not allowed in a function",
		"CREATE FUNCTION f(a INT) RETURN (SELECT 1)", "!a subquery is not allowed in a function",
		"CREATE FUNCTION f(a INT) RETURNS DATE RETURN a", "!cannot cast INT to DATE",
		"CREATE FUNCTION f(a INT NOT NULL) RETURN a", "!leave it out",
		"CREATE FUNCTION f(a INT) RETURNS INT LANGUAGE python AS $$def f(a): return \"\"$$", "!write RETURN",
		"CREATE FUNCTION f(a INT) AS 'select a from t'", "!1:39: more than one expression",
		"CREATE FUNCTION f(INT) AS $x$select $2$x$", "!1:37: unknown column $2",
		"CREATE FUNCTION f(INT) AS $$select 1", "!not closed",
		"CREATE FUNCTION f(a NUMERIC) RETURN a", "!without a size",
		"CREATE FUNCTION f(a ARRAY<DECIMAL>) RETURN a", "!without a size",
		"CREATE FUNCTION f(a STRING) RETURNS CHAR RETURN a", "!without a size",
		"CREATE FUNCTION f(a INT) RETURN f(a)", "!would call itself",
		"CREATE FUNCTION f(a INT) RETURN inc(a); CREATE OR REPLACE FUNCTION inc(a INT) RETURN f(a)", "!would call itself",
		"CREATE FUNCTION upper(a INT) RETURN a", "!built-in",
		"CREATE FUNCTION sum(a INT) RETURN a", "!built-in",
		"CREATE FUNCTION inc(a BIGINT) RETURN a", "!exists already",
		"SELECT inc(1, 2)", "!write `inc`(`a` INT)",
		"SELECT inc(DATE '2020-01-01')", "!argument a: cannot cast",
		"SELECT inc(DISTINCT 1)", "!takes no DISTINCT",
		"SELECT incc(1)", "!did you mean INC",
		"DROP FUNCTION inc; DROP FUNCTION IF EXISTS inc; SELECT * FROM v", "!unknown function INC",
	)
}

// TestFunctionsAsOtherSystemsWriteThem stores each, so it is also written out and read again.
func TestFunctionsAsOtherSystemsWriteThem(t *testing.T) {
	for _, test := range [][3]string{
		{"(INT) RETURNS INT LANGUAGE sql AS 'select $1 + 1'", "f(1)", "2"},
		{"(a INT, DOUBLE PRECISION) AS $$select $1 - a + $2;$$ LANGUAGE 'sql' STABLE PARALLEL SAFE", "f(1, 2)", "2.0"},
		{"(date DATE, TIMESTAMP WITH LOCAL TIME ZONE) IMMUTABLE RETURN $2 IS NULL", "f(NULL, NULL)", "TRUE"},
		{"(s STRING) AS 'SELECT s || ''$1;'' -- why'", "f('a')", "a$1;"},
		{"(ROW<dec INT>) RETURNS INT NOT DETERMINISTIC AS $b$ SELECT $1.dec $b$", "f(ROW(3))", "3"},
		{"(DECIMAL(10), CHAR(1)) RETURN $2", "f(1, 'x')", "x"},
		{"(i INT, j INT) RETURNS INT STRICT IMMUTABLE AS 'SELECT 33'", "f(1, 1), f(1, NULL), f(NULL, 1)", "33,null,null"},
		{"(i INT) RETURNS INT RETURNS NULL ON NULL INPUT RETURN 33", "f(n) FROM (VALUES 1, NULLIF(1, 1)) t (n)", "33|null"},
		{"(i INT) CALLED ON NULL INPUT RETURN 33", "f(NULL)", "33"},
		{"() STRICT RETURN 33", "f()", "33"},
	} {
		newCluster(t).expect(inCluster(), "CREATE FUNCTION f"+test[0]+"; SELECT 1 AS $$, 2 AS $$a", "create f()|1,2",
			"SELECT "+test[1], test[2])
	}
}

func TestTheExpansionOfFunctionsIsLimited(t *testing.T) {
	const square = "CREATE FUNCTION f0(a INT) RETURN a * a;"
	doubling := square
	for i := range 40 {
		doubling += fmt.Sprintf("CREATE FUNCTION f%d(a INT) RETURN f%d(f%[2]d(a));", i+1, i)
	}
	branching := square
	for i := range 13 { // The result is within the limit, but each level copies it.
		branching += fmt.Sprintf("CREATE FUNCTION f%d(a INT) RETURN f%d(a) + f%[2]d(a + 1);", i+1, i)
	}
	newCluster(t).expect(new(session.Script), branching+"SELECT f13(1), f13(2), f13(3), f13(4)", "!too large")
	nested := func(name string) string {
		return "SELECT " + strings.Repeat(name+"(", 40) + "n" + strings.Repeat(")", 40) + " FROM (VALUES 1) t (n)"
	}
	newCluster(t).expect(new(session.Script), doubling, "!too large", square+nested("f0"), "!too large",
		"CREATE FUNCTION long(a INT) RETURN a"+strings.Repeat(" + 1", 400)+";"+nested("long"), "!levels of operators")
}

func TestFunctionsOfTheCluster(t *testing.T) {
	c, own := newCluster(t), new(session.Script)
	c.expect(inCluster(),
		"CREATE FUNCTION Inc(a INT) RETURN a + 1; CREATE FUNCTION two(a INT) RETURN inc(INC(a)); SELECT two(1)",
		"create inc()|create two()|3",
		strings.Replace(numbers("inc", 1), "n INT", "n INT, m AS inc(n)", 1)+"CREATE VIEW v AS SELECT two(0) AS x",
		"create inc|create v",
		"CREATE FUNCTION IF NOT EXISTS inc() RETURN 0; DROP FUNCTION IF EXISTS none; SHOW TABLES", "inc|v",
		"CREATE FUNCTION inc() RETURN 0", "!exists already",
		"CREATE TEMPORARY FUNCTION mine() RETURN 1; CREATE FUNCTION f() RETURN mine()", "!1:71: function MINE lasts only",
		"CREATE TEMPORARY FUNCTION mine() RETURN 1; CREATE VIEW w AS SELECT mine()", "!lasts only for the session",
		"CREATE TEMPORARY FUNCTION mine() RETURN 1; CREATE TABLE w (n INT, m AS mine())", "!unknown function MINE",
		"CREATE OR REPLACE FUNCTION inc(a INT) RETURN two(a)", "!would call itself",
		"CREATE OR REPLACE FUNCTION inc() RETURN 1", "!would break function two()",
		"DROP FUNCTION inc", "!read by two(), inc",
		"DROP FUNCTION two()", "!read by v",
		"SELECT * FROM `inc()`", "!unknown table",
		"CREATE FUNCTION g() RETURN 1; CREATE VIEW `g()` AS SELECT 1", "!g() is a function",
	)
	c.expect(own,
		"SHOW USER FUNCTIONS; SHOW CREATE FUNCTION inc", "inc|two|CREATE FUNCTION `Inc`(`a` INT)|RETURN a + 1",
		"DROP FUNCTION two", "!write DROP FUNCTION cluster.two",
		// A function of the session hides a stored one, but not from what is stored.
		"CREATE FUNCTION inc(a INT) RETURN a + 100; SELECT inc(0), two(0), m, x FROM inc, v", "100,2,2,2",
		"CREATE OR REPLACE FUNCTION cluster.inc(a INT) RETURN a + 10; SELECT inc(0), two(0), m, x FROM inc, v",
		"alter inc()|100,20,11,20",
		"CREATE TABLE mine (n INT, m AS two(n)); CREATE FUNCTION unused() RETURN two(1)", "",
		"CREATE MATERIALIZED TABLE kept AS SELECT * FROM inc", "create kept",
		"DROP VIEW cluster.v; DROP FUNCTION cluster.two", "drop v|drop two()",
		"SELECT inc(1)", "101", // The session goes on without what its definitions call.
		"SELECT unused()", "!unknown function TWO",
	)
	if script, err := session.Export(c.stored); err != nil || strings.Contains(script, "unused") {
		t.Errorf("the export is %s, %v", script, err)
	}
}

const (
	net     = "CREATE FUNCTION net(a INT) RETURN a - 1;"
	callers = orders + "CREATE FUNCTION big(a INT) RETURN a > 5; CREATE FUNCTION gross(a INT) RETURN net(a) * 2;" +
		"CREATE VIEW nets AS SELECT usr, net(amount) AS n FROM orders;" +
		"CREATE TABLE computed (n AS net(amount)) LIKE orders;" +
		"CREATE MATERIALIZED TABLE direct AS SELECT usr, SUM(net(amount)) AS n FROM orders GROUP BY usr;" +
		"CREATE MATERIALIZED TABLE nested AS SELECT usr, SUM(gross(amount)) AS n FROM orders GROUP BY usr;" +
		"CREATE MATERIALIZED TABLE by_view AS SELECT usr, SUM(n) AS n FROM nets GROUP BY usr;" +
		"CREATE MATERIALIZED TABLE by_column AS SELECT usr, SUM(n) AS n FROM computed GROUP BY usr;" +
		"CREATE MATERIALIZED TABLE late AS SELECT usr, SUM(amount) AS n FROM orders GROUP BY usr HAVING big(SUM(amount));" +
		"CREATE TEMPORARY FUNCTION own(a INT) RETURN net(a);" +
		"CREATE MATERIALIZED TABLE by_session AS SELECT usr, SUM(own(amount)) AS n FROM orders GROUP BY usr;"
)

func TestAnEditOfAFunctionIsOneOfItsCallers(t *testing.T) {
	const refills = "alter net()|refill direct|refill nested|refill by_view|refill by_column|refill by_session"
	c := newCluster(t)
	c.run(inCluster(), net+callers)
	running := shipped(c.stored.Find("nested").Definition)
	c.expect(inCluster(),
		"CREATE OR REPLACE FUNCTION net(a INT) RETURN a - 1", "keep net()",
		"CREATE OR REPLACE FUNCTION net(x INT) RETURN (x - 1)", strings.ReplaceAll(refills, "refill", "keep"),
		"CREATE OR REPLACE FUNCTION net(a INT) RETURN a - 77 WITH INCOMPLETE HISTORY", refills,
		"CREATE OR REPLACE FUNCTION big(a INT) RETURN a > 6", "alter big()|migrate late",
		"CREATE OR REPLACE FUNCTION net(a INT) RETURN 'text'", "!would break",
		"ALTER MATERIALIZED TABLE direct AS SELECT usr, SUM(amount - 77) AS n FROM orders GROUP BY usr", "keep direct",
	)
	// A job that has not followed the edit restarts with the body that its state has.
	if facts := fmt.Sprint(running.Job.Facts); !strings.Contains(facts, "RETURN a - 1") {
		t.Errorf("the job has the facts %s", facts)
	}

	c = newCluster(t)
	c.apply("", callers, net)
	if got := c.apply("", callers, strings.Replace(net, "- 1", "- 2", 1)); got != refills {
		t.Errorf("a project has the changes %s", got)
	}
	if got := c.apply("", orders); !strings.Contains(got, "drop gross()") || !strings.Contains(got, "drop net()") {
		t.Errorf("a project without them has the changes %s", got)
	}
}

func TestAConditionOnTheClockFollowsItThroughAFunction(t *testing.T) {
	c := newCluster(t)
	c.run(inCluster(), "CREATE TABLE e (ts TIMESTAMP_LTZ(3)) WITH ('connector' = 'datagen');"+
		"CREATE FUNCTION recent(ts TIMESTAMP_LTZ(3), t TIMESTAMP_LTZ(3)) RETURN ts > t - INTERVAL '1' HOUR AND ts < t;"+
		"CREATE MATERIALIZED TABLE m AS SELECT * FROM e WHERE ts > NOW() - INTERVAL '1' HOUR AND ts < NOW()")
	c.expect(inCluster(), "ALTER MATERIALIZED TABLE m AS SELECT * FROM e WHERE recent(ts, NOW())", "keep m")
}

func TestStoredFunctions(t *testing.T) {
	content, err := os.ReadFile("../../control/catalog/testdata/v1-functions.json")
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t)
	if c.stored, err = catalog.Decode(content); err != nil {
		t.Fatal(err)
	}
	if again, _ := json.Marshal(c.stored); string(again)+"\n" != string(content) {
		t.Errorf("it is stored again as %s", again)
	}
	spec := sqljob.Maintaining(&c.stored.Find("totals").Definition)
	if _, err := session.JobAt(spec.Script, spec.Settings, 0); err != nil {
		t.Error(err)
	}
	c.expect(inCluster(), "SELECT net(5)", "4", "DROP FUNCTION net", "!read by totals",
		"CREATE OR REPLACE FUNCTION net(a INT) RETURN a - 2", "alter net()|refill totals")
}
