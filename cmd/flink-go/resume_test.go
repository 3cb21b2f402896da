package main

import (
	"testing"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/control/change"
)

func TestResumeCommandHasTheSettingsOfTheJob(t *testing.T) {
	settings := resumeSettings(rest.JobProgram{
		Settings: map[string]string{"pipeline.name": "it's $HOME", change.PlannerSetting: "3", "a": "1\t2"},
		Withheld: []string{"s3.secret-key"},
	})
	const defines = `-D a="${VALUE_OF_A:?}" -D 'pipeline.name=it'\''s $HOME' ` +
		`-D s3.secret-key="${VALUE_OF_S3_SECRET_KEY:?}"`
	for want, got := range map[string]string{
		"flink-go run -s '/my saves/1' " + defines + " <program> [arguments]": resumeCommand(
			"/my saves/1", false, settings),
		"flink-go sql -t remote -D 'execution.state-recovery.path=/my saves/1' " + defines +
			" -f <script.sql>": resumeCommand("/my saves/1", true, settings),
		"flink-go run -s /1 <program> [arguments]": resumeCommand("/1", false, resumeSettings(rest.JobProgram{})),
		"flink-go run -s /1 <program> [arguments]\nAlso repeat the -D settings with which the job was " +
			"started.": resumeCommand("/1", false, nil),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
