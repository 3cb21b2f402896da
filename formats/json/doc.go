// Package json is the JSON record format that connectors share. It gives the results of encoding/json, including struct
// tags and custom marshalers, several times faster. HTML characters are not escaped.
//
// The work is done by goccy/go-json. Records for which that could give another result, such as those with a ",string"
// tag, go through encoding/json at its speed. A Decoder has a faster path for a series of records that are made of
// numbers, strings, booleans, times, structs, slices and pointers.
//
// Decode may be called from any goroutine. An Encoder belongs to one.
package json
