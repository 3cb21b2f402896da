// Package sqlheap prepares the heap of the command "flink-go sql", which imports it for that effect.
//
// A short query spends a third of its CPU time on page faults, and on garbage collections while packages initialize.
// The package therefore acts in init, and imports so little that this runs before nearly all others. It does nothing if
// GOGC or GOMEMLIMIT is set, or on other systems than Linux.
package sqlheap
