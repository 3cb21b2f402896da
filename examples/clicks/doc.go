// Command clicks reads web server logs as JSON lines and writes JSON lines. The job "etl" keeps the successful requests;
// "window" sums the bytes per page and minute of event time, and "csv" does the same for CSV files (gen -csv).
//
//	go run ./examples/clicks/gen logs 1000000
//	go run ./examples/clicks window logs traffic
package main
