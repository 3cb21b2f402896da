CREATE MATERIALIZED TABLE tiers AS
SELECT usr, total, CAST(CASE WHEN total >= 100 THEN 'gold' ELSE 'basic' END AS STRING) AS tier FROM totals;
