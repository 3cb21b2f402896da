"""The queries of run.py. Each has two columns of whole numbers, and a result that grows at most linearly.

In table t, id and ts rise; k2, k10 and k1k have 2, 10 and 1,000 values; usr has one value for five rows; v is below
100,000. Table c is a changelog with id, usr and v, in which each row of t replaces the last one of its usr.
"""

from dataclasses import dataclass


@dataclass(frozen=True)
class Shape:
    query: str  # {n} is the number of rows, and {x} is 1 or 10
    oracle: str = ""  # for DuckDB, if that cannot run the query, or not in linear time
    rows: int = 100_000  # of the smaller run
    minutes: int = 60  # that the rows span, so a frame of time holds ten times as many in the larger run
    longer: bool = False  # ten times the rows span ten times the time instead
    lag: str = "'1' SECOND"  # of the watermark
    shuffled: bool = False
    settings: str = ""

    @property
    def reads_changes(self) -> bool:
        return "FROM c" in self.query


FEWER = 30_000  # rows, where a million are not cheap
NEVER = "'99' DAY"  # as a lag: all rows wait for the end
WITHIN_A_SECOND = (  # the equality of whole seconds keeps DuckDB's join linear
    "SELECT a.id, b.v FROM (SELECT *, epoch_ms(ts) // 1000 + unnest(range(2)) AS near FROM t) a JOIN t b "
    "ON near = epoch_ms(b.ts) // 1000 AND a.k10 = b.k10 AND b.ts BETWEEN a.ts AND a.ts + INTERVAL 1 SECOND")


def latest(key: str) -> str:
    return f"(SELECT * FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY {key} ORDER BY ts DESC) = 1)"


def top(rows: str, columns: str, rank: str, limit: int) -> str:
    return f"SELECT {columns} FROM (SELECT *, {rank} AS rn FROM {rows}) WHERE rn <= {limit}"


def windows(function: str, arguments: str, key: str, columns: str) -> str:
    table = f"t PARTITION BY {key}" if function == "SESSION" else "t"
    return (f"SELECT {columns} FROM {function}(TABLE {table}, DESCRIPTOR(ts), {arguments}) "
            f"GROUP BY window_start, window_end, {key}")


def hop(column: str, rows: int = Shape.rows) -> Shape:
    each = "(SELECT *, epoch_ms(ts) // 300000 + unnest(range(12 * {x})) AS w FROM t)"
    return Shape(windows("HOP", "INTERVAL '5' MINUTE, INTERVAL '{x}' HOUR", "k2", f"k2, {column}"),
                 f"SELECT k2, {column} FROM {each} GROUP BY w, k2", rows=rows, minutes=120, longer=True)


def cumulate(column: str, rows: int = Shape.rows) -> Shape:
    each = "(SELECT *, unnest(range(epoch_ms(ts) // 600000 % 144, 144)) AS w FROM t)"
    return Shape(windows("CUMULATE", "INTERVAL '10' MINUTE, INTERVAL '1' DAY", "k10", f"k10, {column}"),
                 f"SELECT k10, {column} FROM {each} GROUP BY w, k10", rows=rows, minutes=1440)


def sessions(seconds: int, column: str, *, longer: bool = False, lag: str = Shape.lag, shuffled: bool = False) -> Shape:
    starts = f"(SELECT *, ts > LAG(ts) OVER (PARTITION BY k10 ORDER BY ts) + INTERVAL {seconds} SECOND AS new FROM t)"
    numbered = f"(SELECT *, SUM((new IS TRUE)::INT) OVER (PARTITION BY k10 ORDER BY ts) AS w FROM {starts})"
    return Shape(windows("SESSION", f"INTERVAL '{seconds}' SECOND", "k10", f"MIN(id), {column}"),
                 f"SELECT MIN(id), {column} FROM {numbered} GROUP BY w, k10", longer=longer, lag=lag, shuffled=shuffled,
                 minutes=600 if longer else 60)


def match(pattern: str, define: str, skip: str = "PAST LAST ROW", measure: str = "COUNT(A.id)") -> str:
    return (f"SELECT a, b FROM t MATCH_RECOGNIZE (PARTITION BY k10 ORDER BY ts MEASURES B.id AS a, {measure} AS b "
            f"AFTER MATCH SKIP {skip} PATTERN {pattern} DEFINE {define})")


def runs(end: str, columns: str = "MAX(id), COUNT(*) - 1") -> str:
    """Returns a query for the runs of rows with one k10 that end with the next row that meets a condition."""
    numbered = f"(SELECT *, SUM(({end})::INT) OVER (PARTITION BY k10 ORDER BY id DESC) AS run FROM t)"
    return f"SELECT {columns} FROM {numbered} WHERE run > 0 GROUP BY k10, run HAVING COUNT(*) > 1"


def with_one_row(query: str) -> str:
    """Makes a result that has no rows checkable."""
    return query + " UNION ALL SELECT 1, 1"


def interval(kind: str, key: str, reach: str) -> str:
    return (f"SELECT a.id, b.v FROM t a {kind} t b "
            f"ON a.{key} = b.{key} AND b.ts BETWEEN a.ts AND a.ts + INTERVAL {reach}")


def temporal(left: str, *, lag: str = Shape.lag, shuffled: bool = False) -> Shape:
    versions = "SELECT * FROM t WHERE k2 = 0"
    view = f"{versions} QUALIFY ROW_NUMBER() OVER (PARTITION BY k10 ORDER BY ts DESC) = 1"
    return Shape(f"WITH r AS ({view}) SELECT a.id, b.v FROM {left} a "
                 "JOIN r FOR SYSTEM_TIME AS OF a.ts b ON a.k10 = b.k10",
                 f"SELECT a.id, b.v FROM {left} a ASOF JOIN ({versions}) b ON a.k10 = b.k10 AND a.ts >= b.ts",
                 lag=lag, shuffled=shuffled)


def band(left: str, right: str, condition: str, kind: str = "JOIN") -> Shape:
    """Returns a join whose condition says that a.id is from b.id to b.id + 2."""
    return Shape(f"SELECT a.id, b.v FROM {left} a {kind} {right} b ON {condition}",
                 f"SELECT a.id, b.v FROM {left} a {kind} (SELECT *, id + unnest(range(3)) AS near FROM {right}) b "
                 "ON a.id = b.near", rows=FEWER)


def hop_top(order: str) -> Shape:
    rows = "(SELECT * FROM HOP(TABLE t, DESCRIPTOR(ts), INTERVAL '1' MINUTE, INTERVAL '{x}' HOUR))"
    best = f"t QUALIFY ROW_NUMBER() OVER (PARTITION BY k10, epoch_ms(ts) // 60000 ORDER BY {order}) <= 3"
    each = f"(SELECT *, epoch_ms(ts) // 60000 + unnest(range(60 * {{x}})) AS w FROM (SELECT * FROM {best}))"
    rank = f"ROW_NUMBER() OVER (PARTITION BY @, k10 ORDER BY {order})"
    return Shape(top(rows, "id, rn", rank.replace("@", "window_start, window_end"), 3),
                 top(each, "id, rn", rank.replace("@", "w"), 3),
                 minutes=120, longer=True)


def text(number: str) -> str:
    return f"LPAD(CAST({number} AS STRING), 12, '0')"


TEXTS = f"(SELECT *, {text('id')} AS s, {text('id + 2')} AS upto FROM t)"
CHANGING_TEXTS = TEXTS.replace("FROM t", "FROM c")
NUMBERS = "(SELECT *, CAST(id AS DECIMAL(30, 2)) AS wide, CAST(id AS DOUBLE) AS x, CAST(id + 1 AS DOUBLE) AS y FROM t)"
SUMS = "(SELECT usr, SUM(v) AS s FROM t GROUP BY usr)"
HALF_HOUR = "ORDER BY ts RANGE BETWEEN INTERVAL '30' MINUTE PRECEDING AND CURRENT ROW"
HOUR = "INTERVAL '1' HOUR"
TUMBLING = f"(SELECT * FROM TUMBLE(TABLE t, DESCRIPTOR(ts), {HOUR}))"
SAME_WINDOW = "a.window_start = b.window_start AND a.window_end = b.window_end"
NEAR_THE_END = "id >= {n} - 200"

SHAPES = {
    "filter": Shape("SELECT id, v + 1 FROM t WHERE k10 > 2"),
    "unnest": Shape("SELECT id, e FROM t, UNNEST(ARRAY[k2, k10]) AS u (e)"),
    "group_sum": Shape("SELECT k10, SUM(v) FROM t GROUP BY k10"),
    "group_rollup": Shape("SELECT k10 + k2, COUNT(DISTINCT usr) FROM t GROUP BY ROLLUP (k10, k2)"),
    "distinct": Shape("SELECT DISTINCT usr, k2 FROM t"),
    "intersect_all": Shape("SELECT k1k, k2 FROM t INTERSECT ALL SELECT v / 100, k2 FROM t",
                           "SELECT k1k, k2 FROM t INTERSECT ALL SELECT v // 100, k2 FROM t"),
    "except": Shape("SELECT usr, k2 FROM t EXCEPT SELECT usr, k2 FROM t WHERE k10 = 0"),
    "max_retracted": Shape(f"SELECT MIN(id), MAX(v) FROM {latest('usr')} GROUP BY k10"),

    "join_many_keys": Shape("SELECT a.id, b.id FROM t a JOIN t b ON a.usr = b.id"),
    "join_hot_key": Shape("SELECT a.id, b.v FROM t a LEFT JOIN (SELECT * FROM t WHERE id < 10) b ON a.k10 = b.id"),
    "join_retracted_hot_key": Shape(
        "SELECT a.id, b.v FROM c a FULL JOIN (SELECT * FROM t WHERE id < 3) b ON MOD(a.v, 2) = b.id", rows=FEWER),
    "join_own_maximum": Shape(
        "SELECT a.id, b.m FROM t a JOIN (SELECT k10, MAX(id) AS m FROM t GROUP BY k10) b "
        "ON a.k10 = b.k10 AND a.id >= b.m"),
    "join_band": Shape("SELECT a.id, b.v FROM t a JOIN t b ON a.k10 = b.k10 AND a.id BETWEEN b.id AND b.id + 27",
                       "SELECT a.id, b.v FROM t a JOIN (SELECT *, id + unnest(range(28)) AS near FROM t) b "
                       "ON a.id = b.near AND a.k10 = b.k10", rows=FEWER),
    "join_distance": Shape("SELECT a.id, b.v FROM t a JOIN t b ON a.k10 = b.k10 AND ABS(a.id - b.id) < 14",
                           "SELECT a.id, b.v FROM t a JOIN (SELECT *, id + unnest(range(-13, 14)) AS near FROM t) b "
                           "ON a.id = b.near AND a.k10 = b.k10", rows=FEWER),
    "join_band_retracted": Shape(
        "SELECT a.id, b.v FROM c a LEFT JOIN (SELECT * FROM c) b ON a.id > b.id AND a.id <= b.id + 3",
        "SELECT a.id, b.v FROM c a LEFT JOIN (SELECT *, id + unnest([1, 2, 3]) AS near FROM c) b ON a.id = b.near",
        rows=FEWER),
    "join_or": Shape("SELECT a.id, b.v FROM t a JOIN t b ON a.id = b.usr OR a.usr = b.id", rows=FEWER,
                     oracle="SELECT a.id, b.v FROM t a JOIN t b ON a.id = b.usr UNION ALL "
                     "SELECT a.id, b.v FROM t a JOIN t b ON a.usr = b.id AND a.id <> b.usr"),
    "join_or_retracted": Shape(
        "SELECT a.id, b.v FROM c a LEFT JOIN c b ON a.id = b.id + 1 OR a.id = b.id + 2",
        "SELECT a.id, b.v FROM c a LEFT JOIN (SELECT *, id + unnest([1, 2]) AS near FROM c) b ON a.id = b.near",
        rows=FEWER),
    "join_text_band": band(TEXTS, TEXTS, "a.s BETWEEN b.s AND b.upto"),
    "join_text_band_retracted": band(CHANGING_TEXTS, CHANGING_TEXTS, "a.s BETWEEN b.s AND b.upto", "LEFT JOIN"),
    "join_wide_band": band(NUMBERS, NUMBERS, "a.wide BETWEEN b.wide AND b.wide + 2"),
    "join_float_distance": band(NUMBERS, NUMBERS, "ABS(a.x - b.y) < 1.5"),
    "semi_hot_key": Shape("SELECT id, v FROM t WHERE k10 IN (SELECT MOD(v, 7) FROM c)", rows=FEWER),
    "semi_inequality": Shape(
        "SELECT id, v FROM c a WHERE EXISTS (SELECT 1 FROM t b WHERE b.k2 = MOD(a.usr, 2) AND b.v > a.v)",
        "SELECT id, v FROM c a JOIN (SELECT k2, MAX(v) AS m FROM t GROUP BY k2) ON k2 = usr % 2 WHERE m > v",
        rows=FEWER),
    "semi_other_value": Shape(
        "SELECT id, v FROM t a WHERE EXISTS (SELECT 1 FROM t b WHERE b.k10 = a.k10 AND b.usr <> a.usr)",
        "SELECT id, v FROM t QUALIFY MIN(usr) OVER (PARTITION BY k10) < MAX(usr) OVER (PARTITION BY k10)", rows=FEWER),
    "semi_other_value_retracted": Shape(
        "SELECT id, v FROM c a WHERE EXISTS (SELECT 1 FROM c b WHERE MOD(b.v, 2) = MOD(a.v, 2) AND b.id <> a.id)",
        "SELECT id, v FROM c QUALIFY COUNT(*) OVER (PARTITION BY v % 2) > 1", rows=FEWER),
    "in_inequality_retracted": Shape(
        "SELECT id, v FROM c a WHERE MOD(v, 2) IN (SELECT MOD(v, 2) FROM c b WHERE b.v > a.v AND b.id <> a.id)",
        "SELECT id, v FROM c QUALIFY v < MAX(v) OVER (PARTITION BY v % 2)", rows=FEWER),
    "not_in_inequality_retracted": Shape(
        "SELECT id, v FROM c a WHERE usr NOT IN (SELECT usr + 1 FROM c b WHERE b.v > a.v)",
        "SELECT a.id, a.v FROM c a ANTI JOIN c b ON a.usr = b.usr + 1 AND b.v > a.v", rows=FEWER),
    "anti_two_inequalities": Shape(
        "SELECT id, v FROM c a WHERE NOT EXISTS (SELECT 1 FROM c b WHERE b.v > a.v AND b.usr > a.usr)",
        "SELECT id, v FROM c QUALIFY v >= MAX(v) OVER (ORDER BY usr DESC)", rows=FEWER),
    "anti_hot_key": Shape("SELECT id, v FROM c WHERE MOD(v, 20) NOT IN (SELECT k10 FROM t)", rows=FEWER),
    "anti_inequality": Shape(
        "SELECT id, v FROM t a WHERE NOT EXISTS (SELECT 1 FROM t b WHERE b.k10 = a.k10 AND b.v > a.v)",
        "SELECT id, v FROM t QUALIFY v = MAX(v) OVER (PARTITION BY k10)", rows=FEWER),
    "interval_many_keys": Shape(interval("JOIN", "usr", "'30' MINUTE")),
    "interval_narrow": Shape(interval("JOIN", "k10", "'1' SECOND"), WITHIN_A_SECOND, minutes=500, longer=True),
    "interval_lagging": Shape(
        interval("LEFT JOIN", "k10", "'1' SECOND"), WITHIN_A_SECOND, minutes=500, longer=True, lag=NEVER),
    "window_join": Shape(
        f"SELECT a.id, b.v FROM {TUMBLING} a LEFT JOIN (SELECT * FROM {TUMBLING} WHERE id < 5) b "
        f"ON a.k10 = b.id AND {SAME_WINDOW}",
        "SELECT a.id, b.v FROM t a LEFT JOIN (SELECT * FROM t WHERE id < 5) b ON a.k10 = b.id"),
    "temporal": temporal("t"),
    "temporal_shuffled": temporal("t", lag=NEVER, shuffled=True),
    "temporal_retracted": temporal(latest("usr"), lag=NEVER),

    "first_of_key": Shape(top("t", "id, v", "ROW_NUMBER() OVER (PARTITION BY usr ORDER BY ts)", 1)),
    "latest_of_hot_key": Shape(f"SELECT id, v FROM {latest('k2')}"),
    "top_of_sums": Shape(top(SUMS, "usr, rn", "ROW_NUMBER() OVER (ORDER BY s DESC, usr)", 100)),
    "top_by_rank": Shape(top("t", "id, rn", "RANK() OVER (PARTITION BY k10 ORDER BY v DESC)", 3)),
    "dense_rank_of_sums": Shape(top(SUMS, "usr, rn", "DENSE_RANK() OVER (ORDER BY s DESC)", 10)),
    "long_limit": Shape(f"SELECT * FROM {SUMS} ORDER BY s, usr LIMIT 10000"),
    "window_top": Shape(
        top(TUMBLING, "id, rn", "ROW_NUMBER() OVER (PARTITION BY window_start, window_end ORDER BY v, id)", 1000),
        top("t", "id, rn", "ROW_NUMBER() OVER (ORDER BY v, id)", 1000)),
    "hop_top": hop_top("v, id"),
    "hop_latest": hop_top("id DESC"),
    "sort_by_time": Shape("SELECT id, v FROM (SELECT * FROM t ORDER BY ts LIMIT {n})", lag=NEVER, shuffled=True),

    "tumble_distinct": Shape(windows("TUMBLE", HOUR, "k2", "k2, COUNT(DISTINCT usr)"),
                             "SELECT k2, COUNT(DISTINCT usr) FROM t GROUP BY k2"),
    "cumulate_sum": cumulate("SUM(v)"),
    "cumulate_distinct": cumulate("COUNT(DISTINCT usr)", FEWER),
    "longer_hop_sum": hop("SUM(v)"),
    "longer_hop_double": hop("SUM(CAST(v AS DOUBLE))"),
    "longer_hop_distinct": hop("COUNT(DISTINCT usr)", FEWER),
    "session_distinct": sessions(30, "COUNT(DISTINCT usr)"),
    "session_of_rows": sessions(60, "CARDINALITY(ARRAY_AGG(v))", longer=True),
    "session_of_rows_shuffled": sessions(60, "CARDINALITY(ARRAY_AGG(v))", lag=NEVER, shuffled=True),
    "sessions_shuffled": sessions(1, "SUM(v)", longer=True, lag=NEVER, shuffled=True),

    "over_sum": Shape(f"SELECT id, SUM(v) OVER (PARTITION BY k10 {HALF_HOUR}) FROM t"),
    "over_shuffled": Shape("SELECT id, SUM(v) OVER (ORDER BY ts, v) FROM t", lag=NEVER, shuffled=True),
    "over_lag": Shape("SELECT ROW_NUMBER() OVER w, LAG(v, 1000) OVER w FROM t WINDOW w AS (ORDER BY ts)"),
    "over_by_id": Shape("SELECT id, SUM(v) OVER (ORDER BY id) FROM t"),
    "over_neighbors": Shape("SELECT id, LAG(id) OVER (ORDER BY v, id) FROM c", rows=FEWER),
    "over_wide_rows": Shape("SELECT id, SUM(k1k) OVER (ORDER BY v, id ROWS 1000 PRECEDING) FROM t"),
    "over_wide_range": Shape(
        "SELECT id, COUNT(*) OVER (ORDER BY v RANGE BETWEEN 100 PRECEDING AND 100 FOLLOWING) FROM c"),
    "over_one_partition": Shape(
        "SELECT id, s FROM (SELECT *, SUM(v) OVER (PARTITION BY k10 ORDER BY v, id) AS s FROM t) WHERE k10 = 3"),

    "match_short_runs": Shape(match("(A+ B)", "A AS v > 5000, B AS v <= 5000"), runs("v <= 5000")),
    "match_long_runs": Shape(match("(A+ B)", f"A AS NOT {NEAR_THE_END}, B AS {NEAR_THE_END}"), runs(NEAR_THE_END)),
    "match_overlapping": Shape(
        match("(A+ B)", f"A AS NOT {NEAR_THE_END}, B AS {NEAR_THE_END}", "TO NEXT ROW", "FIRST(A.id)"),
        f"SELECT m, id FROM t JOIN (SELECT k10, MIN(id) AS m FROM t WHERE {NEAR_THE_END} GROUP BY k10) USING (k10) "
        "WHERE id < m"),
    "match_rising": Shape(
        match("(S A+ B)", f"A AS A.id > S.id AND NOT {NEAR_THE_END}, B AS {NEAR_THE_END}"),
        runs(NEAR_THE_END, "MAX(id), COUNT(*) - 2")),
    "match_groups": Shape(
        match("((A | C)+ B)", f"A AS k2 = 0 AND NOT {NEAR_THE_END}, C AS NOT {NEAR_THE_END}, B AS {NEAR_THE_END}"),
        runs(NEAR_THE_END, f"MAX(id), COUNT(*) FILTER (k2 = 0 AND NOT {NEAR_THE_END})")),
    "match_never": Shape(with_one_row(match("(A+ B)", "A AS v >= 0, B AS v < 0")), "SELECT 1, 1"),
    "match_never_within": Shape(
        with_one_row(match("(A C*? B) WITHIN INTERVAL '30' MINUTE", "B AS B.k2 > A.k2 + 1", "TO NEXT ROW")),
        "SELECT 1, 1"),
}

# Each aggregate function runs on one key, under retraction and in a sliding frame. Where DuckDB needs another call,
# that follows. @ stands for the frame.
CALLS = {
    "count_distinct": ("COUNT(DISTINCT v)@", ""),
    "approx_count_distinct": ("APPROX_COUNT_DISTINCT(v)@", "COUNT(DISTINCT v)@"),
    "sum": ("SUM(v)@", ""),
    "sum_double": ("SUM(CAST(v AS DOUBLE))@", ""),
    "avg": ("AVG(v)@", "SUM(v)@ // COUNT(v)@"),
    "min": ("MIN(id)@", ""),
    "max": ("MAX(-id)@", ""),
    "any_value": ("ANY_VALUE(id)@", "MIN(id)@"),
    "first_value": ("FIRST_VALUE(id)@", "MIN(id)@"),
    "last_value": ("LAST_VALUE(id)@", "MAX(id)@"),
    "percentile": ("2 * PERCENTILE(v, 0.5)@", "2 * MEDIAN(v)@"),
} | {
    name.lower(): (f"FLOOR({name}(CAST(v AS DOUBLE) / 1000)@ + 0.123456789)", "")
    for name in ("STDDEV_POP", "STDDEV_SAMP", "VAR_POP", "VAR_SAMP")
}
for name, (call, other) in CALLS.items():
    SHAPES[f"hot_{name}"] = Shape(
        *(f"SELECT 1, {c.replace('@', '')} FROM c" for c in (call, other or call)), rows=FEWER)
    SHAPES[f"sliding_{name}"] = Shape(
        *(f"SELECT id, {c.replace('@', ' OVER w')} FROM t WINDOW w AS ({HALF_HOUR})" for c in (call, other or call)),
        rows=FEWER)

# The result of these grows with its group, so a hot key emits it once, and updating groups are small.
COLLECTING = {
    "listagg": ("CHAR_LENGTH(LISTAGG(CAST(k2 AS STRING)))", "2 * COUNT(*) - 1"),
    "array_agg": ("CARDINALITY(ARRAY_AGG(k2))", "COUNT(*)"),
    "collect": ("CARDINALITY(COLLECT(id))", "COUNT(*)"),
    "json_arrayagg": ("CHAR_LENGTH(JSON_ARRAYAGG(k2))", "2 * COUNT(*) + 1"),
    "json_objectagg": ("CHAR_LENGTH(JSON_OBJECTAGG(CAST(id AS STRING) VALUE k2))", "SUM(LENGTH(id::TEXT) + 5) + 1"),
}
for name, (call, other) in COLLECTING.items():
    SHAPES[f"hot_{name}"] = Shape(
        windows("TUMBLE", HOUR, "k2", f"k2, {call}"), f"SELECT k2, {other} FROM t GROUP BY k2", rows=FEWER)
    SHAPES[f"updated_{name}"] = Shape(*(
        f"SELECT MIN(id), {c} FROM (SELECT *, CAST(MOD(v, 2) AS INT) AS k2 FROM c) GROUP BY usr - MOD(usr, 8)"
        for c in (call, other)), rows=FEWER)
