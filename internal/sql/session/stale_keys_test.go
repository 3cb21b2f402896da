package session_test

import (
	"fmt"
	"testing"
)

func TestKeysThatAFailureCanLeaveBehindWarn(t *testing.T) {
	const (
		kafka = `'connector' = 'upsert-kafka', 'topic' = 't', 'properties.bootstrap.servers' = '127.0.0.1:1',
			'key.format' = 'json', 'value.format' = 'json'`
		postgres = "'connector' = 'jdbc', 'table-name' = 't', 'url' = 'jdbc:postgresql://127.0.0.1:1/db'"
		once     = ", 'sink.delivery-guarantee' = 'exactly-once'"
		sources  = `CREATE TABLE orders (id INT, cust INT) WITH ('connector' = 'datagen');
			CREATE TABLE payments (id INT, amount INT) WITH ('connector' = 'datagen');
			CREATE TABLE customers (cust INT PRIMARY KEY NOT ENFORCED, region INT) WITH (` + kafka + `);
			CREATE VIEW counts AS SELECT cust, COUNT(*) AS n FROM orders GROUP BY cust;
			CREATE VIEW ranked AS SELECT *, ROW_NUMBER() OVER (PARTITION BY cust ORDER BY id) AS r FROM orders;`
		target  = "CREATE TABLE target (k BIGINT PRIMARY KEY NOT ENFORCED, v BIGINT) WITH (%s);"
		warning = "table target can keep a key"
		risky   = "SELECT id, region FROM orders JOIN customers USING (cust)"
	)
	for query, want := range map[string]bool{
		risky: true,
		"SELECT region, COUNT(*) FROM orders JOIN customers USING (cust) GROUP BY region":      true,
		"SELECT id, cust FROM orders WHERE id NOT IN (SELECT id FROM payments)":                true,
		"SELECT id, cust FROM orders LEFT JOIN payments USING (id) WHERE amount IS NULL":       true,
		"SELECT COALESCE(amount, 0), cust FROM orders LEFT JOIN payments USING (id)":           true,
		"SELECT id, n FROM orders JOIN counts USING (cust) WHERE n < 3":                        true,
		"SELECT id, cust FROM ranked WHERE r <= 3":                                             true,
		"SELECT cust, id FROM ranked WHERE r = 1":                                              false,
		"SELECT id, amount FROM orders JOIN payments USING (id)":                               false,
		"SELECT o.id, region FROM orders o LEFT JOIN customers USING (cust)":                   false,
		"SELECT o.id, region FROM customers RIGHT JOIN orders o USING (cust)":                  false,
		"SELECT id, n FROM orders JOIN counts USING (cust)":                                    false,
		"SELECT cust, SUM(amount) FROM orders o LEFT JOIN payments USING (id) GROUP BY o.cust": false,
		"SELECT * FROM customers":                                                              false,
	} {
		wantWarning(t, sources+fmt.Sprintf(target, postgres), "INSERT INTO target "+query, warning, want)
	}
	for options, want := range map[string]bool{
		kafka: true, kafka + once + ", 'sink.transactional-id-prefix' = 'p'": false, postgres + once: false,
		"'connector' = 'jdbc', 'table-name' = 't', 'url' = 'jdbc:mysql://127.0.0.1:1/db'": true,
		"'connector' = 'iceberg', 'uri' = 'http://127.0.0.1:1', 'catalog-database' = 'd'": false,

		"'connector' = 'netty', 'topic' = 't'": false, "'connector' = 'print'": false,
	} {
		wantWarning(t, sources+fmt.Sprintf(target, options), "INSERT INTO target "+risky, warning, want)
	}
}
