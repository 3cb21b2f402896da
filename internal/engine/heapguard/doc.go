// Package heapguard keeps a worker from being killed without a word when its memory runs out.
//
// The Go runtime keeps to its memory limit only while the collector keeps up, and the worker is killed a little above
// that limit. When the process exceeds it, the Guard holds all tasks and collects the garbage. If that frees enough,
// they go on. Otherwise the worker ends with an error that names the largest holder of memory and its remedy.
// It also announces that holder while the heap grows, in case the kill comes first.
//
// A Guard has one goroutine, which sleeps while the heap is small.
package heapguard
