package infer

import "testing"

// The sample of a large file ends at any byte.
func TestJSONMayBeCutAnywhere(t *testing.T) {
	const record = `{"a": [1, -2.5e3, "x\n\u00e9é", true], "b": {"c": null, "d": [{}, []]}}`
	for _, text := range []string{record, "[" + record + " ,\n" + record + "]"} {
		for end := 1; end < len(text); end++ {
			start := []byte(record + "\n" + text[:end])
			if err := new(jsonSample).add(start, false, false); err != nil {
				t.Errorf("a sample that ends with %s: %v", text[:end], err)
			}
			err := new(jsonSample).add(start, true, false)
			if err == nil || err.Error() != "the file ends within a record" {
				t.Errorf("a file that ends with %s: %v", text[:end], err)
			}
		}
	}
	if err := new(jsonSample).add([]byte(`{"a": ]`), false, false); err == nil {
		t.Error("a wrong last byte counts as a cut")
	}
}
