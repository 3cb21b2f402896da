-- HOP and CUMULATE in slices, with each kind of accumulator. The savepoint beside this file was taken of it: change neither.
SET 'table.local-time-zone' = 'UTC';
CREATE TABLE cumulated LIKE bag;
EXECUTE STATEMENT SET BEGIN
INSERT INTO bag
SELECT cust, CAST(SUM(CAST(amount AS DOUBLE)) AS BIGINT) + SECOND(window_end), COUNT(DISTINCT item) + FIRST_VALUE(id),
  HASH_CODE(LISTAGG(item))
FROM HOP(TABLE orders, DESCRIPTOR(ts), INTERVAL '2' SECOND, INTERVAL '30' SECOND) GROUP BY window_start, cust, window_end;
INSERT INTO cumulated
SELECT CAST(SECOND(window_end) AS INT), MAX(amount), COUNT(DISTINCT cust), SUM(amount)
FROM CUMULATE(TABLE orders, DESCRIPTOR(ts), INTERVAL '10' SECOND, INTERVAL '60' SECOND) GROUP BY window_start, window_end;
END;
