// Command gen writes the input of the clicks example: N events as JSON lines or CSV, in two files of DIR. For each
// job it prints the correct number of output rows and the sum of their bytes.
//
//	gen [-csv] DIR N
package main
