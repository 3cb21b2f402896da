// Package sqlheap applies the workers' huge pages to the command "flink-go sql", which imports it for that effect.
//
// A short query would spend a third of its CPU time on page faults, and on garbage collections while packages
// initialize. The package therefore acts in init, and imports so little that this runs before nearly all others.
package sqlheap

import (
	"os"

	"github.com/flink-go/flink-go/internal/sys/hugeheap"
)

func init() {
	if len(os.Args) > 1 && os.Args[1] == "sql" {
		hugeheap.Reserve(0, 16<<20)
	}
}
