package main

import (
	"slices"
	"strings"
	"testing"
)

func TestWithheldSettingsAreInheritedUnlessOverridden(t *testing.T) {
	const dir, parameters = "execution.checkpointing.dir", "pipeline.global-job-parameters"
	withheld := []string{dir, parameters}
	for setting, want := range map[string][]string{
		"parallelism.default=2": {dir, parameters},
		dir + " = s3://bucket":  {parameters},
		parameters + "=a:1":     {dir},
	} {
		if got, err := notOverridden(withheld, []string{setting}); err != nil || !slices.Equal(got, want) {
			t.Errorf("-D %s: inherits %v, want %v: %v", setting, got, want, err)
		}
	}
	_, err := notOverridden(withheld, []string{parameters + ".a=1"})
	if err == nil || !strings.Contains(err.Error(), "give all parameters") {
		t.Errorf("a single parameter would replace all withheld ones: %v", err)
	}
}
