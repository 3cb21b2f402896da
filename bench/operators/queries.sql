-- sum_over_all
SELECT MAX(total - v), COUNT(*) FROM (SELECT v, SUM(v) OVER () AS total FROM t)
-- sum_over_partition
SELECT SUM(total - v) FROM (SELECT v, SUM(v) OVER (PARTITION BY town) AS total FROM t)
-- running_sum
SELECT SUM(s) FROM (SELECT SUM(v) OVER (PARTITION BY k ORDER BY ts) AS s FROM t)
-- sliding_frame
SELECT SUM(high), AVG(mean) FROM (SELECT MAX(n) OVER w AS high, AVG(x) OVER w AS mean FROM t
  WINDOW w AS (ORDER BY ts ROWS BETWEEN 100 PRECEDING AND CURRENT ROW))
-- range_frame
SELECT SUM(c) FROM (
  SELECT COUNT(*) OVER (PARTITION BY k ORDER BY v RANGE BETWEEN 500 PRECEDING AND 500 FOLLOWING) AS c FROM t)
-- rank
SELECT SUM(r * k) FROM (SELECT k, RANK() OVER (PARTITION BY town ORDER BY price DESC) AS r FROM t)
-- lag
SELECT SUM(ABS(v - previous)) FROM (SELECT v, LAG(v) OVER (PARTITION BY customer ORDER BY ts) AS previous FROM t)
-- sixty_sums
SELECT {60: SUM(v + #)} FROM t
-- sixty_sums_by_key
SELECT k, {60: SUM(v * # + n)} FROM t GROUP BY k
-- pivot
SELECT town, {20: SUM(CASE WHEN n = # THEN price END)} FROM t GROUP BY town
-- filters
SELECT {20: COUNT(*) FILTER (WHERE n > 20 * #)} FROM t
-- percentile
SELECT PERCENTILE(x, 0.9) FROM t
-- percentile_by_key
SELECT k, PERCENTILE(x, 0.5), PERCENTILE(x, 0.9), COUNT(*) FROM t GROUP BY k
-- variances
SELECT k, STDDEV_SAMP(x), VAR_POP(x / 10) FROM t GROUP BY k
-- first_and_last
SELECT SUM(a), SUM(b) FROM (
  SELECT FIRST_VALUE(customer * 3) AS a, LAST_VALUE(customer + 1) AS b FROM t GROUP BY customer)
-- collecting
SELECT SUM(CHAR_LENGTH(towns)), SUM(CARDINALITY(vs)) FROM (
  SELECT LISTAGG(town) AS towns, ARRAY_AGG(v) AS vs FROM t GROUP BY customer)
-- several_distinct
SELECT k, COUNT(DISTINCT n), COUNT(DISTINCT town), COUNT(DISTINCT customer), SUM(v) FROM t GROUP BY k
-- many_groups
SELECT COUNT(*), MAX(total) FROM (SELECT SUM(price) AS total FROM t GROUP BY customer, n)
-- top_rows
SELECT id, k, customer, v, n, x, price, town, code, ts FROM t ORDER BY x DESC, id LIMIT 10
-- latest_rows
SELECT id, k, customer, v, n, x, price, town, code, ts FROM t ORDER BY ts DESC LIMIT 100
-- sort
SELECT id, v, town FROM t ORDER BY v, id OFFSET 1999990 ROWS
-- sort_text
SELECT id, code FROM t ORDER BY code OFFSET 1999990 ROWS
-- top_by_key
SELECT SUM(id * r) FROM (SELECT id, ROW_NUMBER() OVER (PARTITION BY k ORDER BY price DESC, id) AS r FROM t) WHERE r <= 3
-- deduplicate
SELECT SUM(v), MAX(town) FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY customer ORDER BY ts DESC) AS r FROM t)
WHERE r = 1
-- limit
SELECT COUNT(code) FROM (SELECT code FROM t WHERE v < 5000 LIMIT 10)
-- count
SELECT COUNT(*) FROM t
-- extremes
SELECT MIN(v), MAX(ts), MAX(price), MIN(town), COUNT(n) FROM t
-- struct_field
SELECT t.who.age, COUNT(*), SUM(v) FROM t GROUP BY t.who.age
-- untuned_lead
SELECT COUNT(*) FROM (SELECT town, LEAD(town, 2) OVER (PARTITION BY k ORDER BY id) AS later FROM t) WHERE town = later
-- untuned_tiles
SELECT tile, AVG(x) FROM (SELECT x, NTILE(100) OVER (ORDER BY x) AS tile FROM t) GROUP BY tile
-- untuned_share
SELECT COUNT(*) FROM (
  SELECT x, AVG(x) OVER (PARTITION BY customer) AS mean, MAX(x) OVER (PARTITION BY k) AS high FROM t)
WHERE x > mean + high / 7
-- untuned_top_ranks
SELECT SUM(id) FROM (SELECT id, DENSE_RANK() OVER (PARTITION BY town ORDER BY v DESC) AS r FROM t) WHERE r <= 5
-- untuned_first_rows
SELECT id, town, code FROM t WHERE n > 100 ORDER BY id LIMIT 1000
-- untuned_distinct_text
SELECT town, COUNT(DISTINCT code), MIN(code) FROM t GROUP BY town
-- untuned_median_of_many
SELECT AVG(m) FROM (SELECT PERCENTILE(v, 0.5) AS m FROM t GROUP BY customer)
-- untuned_struct_filter
SELECT t.who.nick, MAX(x) FROM t WHERE t.who.age < 18 GROUP BY t.who.nick
