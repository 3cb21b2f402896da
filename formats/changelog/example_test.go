package changelog_test

import (
	"fmt"

	"github.com/flink-go/flink-go/formats/changelog"
)

// A sum follows a table by taking out each old row, and adding each new one.
func ExampleChange() {
	type Order struct{ ID, Cents int }
	total := 0
	for _, c := range []changelog.Change[Order]{
		{Op: changelog.Insert, Row: Order{1, 200}},
		{Op: changelog.Update, Row: Order{1, 250}, Before: &Order{1, 200}},
		{Op: changelog.Delete, Row: Order{1, 250}},
	} {
		switch c.Op {
		case changelog.Insert:
			total += c.Row.Cents
		case changelog.Update:
			total += c.Row.Cents - c.Before.Cents // The database must log whole old rows for this.
		case changelog.Delete:
			total -= c.Row.Cents
		case changelog.Truncate:
			total = 0
		case changelog.Evict: // State was rolled back, and no longer has this row.
		}
		fmt.Println(total)
	}
	// Output:
	// 200
	// 250
	// 0
}
