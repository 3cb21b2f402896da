package catalog

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

func TestStoredCatalog(t *testing.T) {
	stored, err := os.ReadFile("testdata/v1.json")
	if err != nil {
		t.Fatal(err)
	}
	c, err := Decode(stored)
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := json.Marshal(c); string(again)+"\n" != string(stored) {
		t.Errorf("it is stored again as %s", again)
	}
	if _, err := Decode([]byte(`{"version":2}`)); err == nil {
		t.Error("a later version was read")
	}
}

func TestRequestsOfSeveralSessions(t *testing.T) {
	define := func(action Action, name, ddl string, inputs ...string) Change {
		return Change{action, name, &Definition{Name: name, Kind: View, DDL: ddl, Inputs: inputs}}
	}
	base := new(Catalog)
	if _, err := base.Plan(define(Create, "a", "1"), define(Create, "b", "1")); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		first, second Change
		refusal       string
	}{
		"unrelated":            {define(Alter, "a", "2"), define(Create, "v", "1", "b"), ""},
		"repeated":             {define(Create, "v", "1", "a"), define(Create, "v", "1", "a"), ""},
		"repeated drop":        {Change{Action: Drop, Name: "a"}, Change{Action: Drop, Name: "a"}, ""},
		"one name":             {define(Create, "v", "1"), define(Create, "v", "2"), "meanwhile"},
		"an input has changed": {define(Alter, "a", "2"), define(Create, "v", "1", "a"), "meanwhile"},
		"an input is gone":     {Change{Action: Drop, Name: "a"}, define(Create, "v", "1", "a"), "meanwhile"},
		"a new reader":         {define(Create, "v", "1", "a"), define(Alter, "a", "2"), "meanwhile"},
		"a cycle":              {define(Alter, "a", "2", "b"), define(Alter, "b", "2", "a"), "meanwhile"},
	} {
		first, _ := base.Clone().Plan(c.first)
		second, _ := base.Clone().Plan(c.second)
		stored := base.Clone()
		if err := stored.Accept(first); err != nil {
			t.Fatal(name, err)
		}
		err := stored.Accept(second)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got %v, want %q", name, err, c.refusal)
		}
	}
	for _, malformed := range []Change{{}, {Action: Create, Name: "x"}, {Action: "burn", Name: "a"}} {
		if _, err := base.Clone().Plan(malformed); err == nil {
			t.Errorf("%+v was accepted", malformed)
		}
	}
}
