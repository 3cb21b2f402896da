package sql

import (
	"fmt"
	"strings"
	"testing"
)

// TestJoinsIntoAKeyedTable writes joins of updating inputs by key, where some need a materializer and the others rely
// on the order of the join's changes. In the end each table must have the rows of the same query in batch mode.
func TestJoinsIntoAKeyedTable(t *testing.T) {
	inputs := []string{ // k is unique in each, and both columns come and go
		"(SELECT id AS k, region AS v FROM latest)",
		"(SELECT tier AS k, MAX(region) AS v FROM latest GROUP BY tier)",
		"(SELECT id AS k, tier AS v FROM latest WHERE region > 0)",
	}
	var queries, inserts []string
	script := ""
	for i, left := range inputs {
		if leftOutOfQuick(i, len(inputs)) {
			continue
		}
		right := inputs[(i+1)%len(inputs)]
		for j, on := range []string{"l.k = r.k", "l.v = r.k", "l.k = r.k AND l.v <= r.v"} {
			for k, form := range []string{
				"SELECT l.k, l.v, r.v FROM %s l JOIN %s r ON %s",
				"SELECT l.k, l.v, r.v FROM %s l LEFT JOIN %s r ON %s",
				"SELECT l.k, l.v, r.v FROM %[2]s r RIGHT JOIN %[1]s l ON %[3]s",
				"SELECT l.k, l.v, 0 FROM %s l WHERE EXISTS (SELECT 1 FROM %s r WHERE %s)",
				"SELECT l.k, l.v, 0 FROM %s l WHERE NOT EXISTS (SELECT 1 FROM %s r WHERE %s)",
			} {
				if leftOutOfQuick(j+k, 3) { // Each form keeps one of the conditions.
					continue
				}
				table, query := fmt.Sprint("t", len(queries)), fmt.Sprintf(form, left, right, on)
				script += fmt.Sprintf("CREATE TABLE %s WITH ('topic' = '%[1]s') LIKE keyed;\n", table)
				queries, inserts = append(queries, query), append(inserts, "INSERT INTO "+table+" (k, a, b) "+query)
			}
		}
	}
	p := edit{scripts: []string{script + set(inserts...)}}.run(t, "hashmap")
	for i, query := range queries {
		sameRows(t, query, p.rows(fmt.Sprint("t", i)), batchRows(t, strings.ReplaceAll(query, "latest", "customers")))
	}
}
