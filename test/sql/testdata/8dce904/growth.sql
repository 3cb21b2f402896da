-- Hot keys in the shapes that were quadratic in this release.
-- The archive beside this file holds its state: change neither.
SET 'table.optimizer.all-time-attributes' = 'true';
CREATE VIEW many AS SELECT id * 3 + n AS id, amount + n AS amount, cust, `ref`, ts
FROM orders CROSS JOIN UNNEST(ARRAY[0, 1, 2]) AS u (n);
CREATE VIEW slots AS SELECT MAX(id) AS id, SUM(amount) AS amount, MAX(`ref`) AS `ref` FROM many GROUP BY MOD(id, 110);
CREATE VIEW texts AS SELECT *, LPAD(CAST(id AS STRING), 4, '0') AS s, LPAD(CAST(id + 2 AS STRING), 4, '0') AS upto
FROM slots;
CREATE TABLE either_key LIKE bag;
CREATE TABLE text_band LIKE bag;
CREATE TABLE skyline LIKE bag;
CREATE TABLE not_in LIKE bag;
CREATE TABLE hop_top LIKE bag;
CREATE TABLE wide_frame LIKE bag;
CREATE TABLE one_partition LIKE bag;

EXECUTE STATEMENT SET BEGIN
INSERT INTO either_key (k, a)
SELECT x.id, y.id FROM many x JOIN many y ON x.amount <= y.amount AND (x.id = y.id + 1 OR x.id = y.id + 130);
INSERT INTO text_band (k, a)
SELECT x.id, y.id FROM texts x LEFT JOIN texts y ON x.s BETWEEN y.s AND y.upto AND x.amount < y.amount;
INSERT INTO skyline (k, a) SELECT id, amount FROM slots x
WHERE NOT EXISTS (SELECT 1 FROM slots y WHERE y.amount > x.amount + 2000 AND y.id > x.id);
INSERT INTO not_in (k, a) SELECT id, amount FROM slots x
WHERE `ref` NOT IN (SELECT `ref` FROM slots y WHERE y.id > x.id + 90);
INSERT INTO hop_top (k, a, b) SELECT id, cust, n FROM (
  SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start, window_end, cust ORDER BY amount) AS n
  FROM HOP(TABLE orders, DESCRIPTOR(ts), INTERVAL '10' SECOND, INTERVAL '50' SECOND)) WHERE n <= 2;
INSERT INTO wide_frame (k, a) SELECT id, SUM(amount) OVER (ORDER BY id ROWS 40 PRECEDING) FROM slots;
INSERT INTO one_partition (k, a) SELECT id, total
FROM (SELECT *, SUM(amount) OVER (PARTITION BY cust ORDER BY ts) AS total FROM orders) WHERE cust = 3;
END;
