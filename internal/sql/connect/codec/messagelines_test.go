package codec

import (
	"testing"

	"pgregory.net/rapid"
)

func TestMessageLinesGiveTheRowsOfSingleMessages(t *testing.T) {
	fields := schema(integer, text, double, text)
	rapid.Check(t, func(t *rapid.T) {
		var format Format = JSON{NullIfBad: rapid.Bool().Draw(t, "lenient")}
		samples := []string{
			`{"a":1,"b":"x","c":1.5,"d":"yz"}`, `{"a":2,"b":"é\n","c":null,"d":{"k": 1}}`, `[{"a":3},{"b":""}]`,
			byteOrderMark + `{"d":12}`, `{"b":"`, `"}`, "{\"b\":\"1\"}\n{\"b\":\"2\"}", "",
		}
		if rapid.Bool().Draw(t, "csv") {
			format = commas
			samples = []string{`1,x,1.5,yz`, `2,"é"",",,""`, "3,a,1,b\r\n4,c,2,d\n", byteOrderMark + `5,,,`, `6,"`, `",1,`, ""}
		}
		var messages []string
		for range 12 {
			messages = append(messages, samples[0], mutated(t, samples[:1], "xyz"), mutated(t, samples, "\r\n\", "))
		}
		got, want, single := batchFor(fields), batchFor(fields), NewMessageDecoder(format, fields)
		for _, message := range messages {
			_ = single.Decode(message, want) // a bad message adds no row
		}
		lines, inBulk := NewMessageLines(format, fields), 0
		for rest := messages; len(rest) > 0; {
			for _, message := range rest {
				if !lines.Add(message) {
					break
				}
			}
			n := lines.Decode(got)
			if inBulk, rest = inBulk+n, rest[n:]; len(rest) > 0 {
				_, rest = single.Decode(rest[0], got), rest[1:]
			}
		}
		if show(got, fields) != show(want, fields) || inBulk < 12 {
			t.Fatalf("%q, %d in bulk:\ngot  %s\nwant %s", messages, inBulk, show(got, fields), show(want, fields))
		}
	})
}
