package main

import (
	"testing"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/control/change"
)

func TestResumeCommandHasTheOptionsOfTheJob(t *testing.T) {
	t.Chdir("/")
	program := &rest.JobProgram{
		Settings: map[string]string{
			"pipeline.name": "it's $HOME", change.PlannerSetting: "3", "a": "1\t2", "execution.checkpointing.dir": "ck",
		},
		Withheld: []string{"s3.secret-key"}, Env: []string{"FOO"}, Dir: "/", HasDefinitions: true,
	}
	const options = `-D a="${VALUE_OF_A:?}" -D execution.checkpointing.dir=/ck -D 'pipeline.name=it'\''s $HOME' ` +
		`-D s3.secret-key="${VALUE_OF_S3_SECRET_KEY:?}" --env FOO`
	for _, c := range [][2]string{
		{
			new(app).resumeCommand("/a b", false, program),
			"flink-go run -s '/a b' " + options + " <program> [arguments]",
		},
		{
			new(app).resumeCommand("/a b", true, program),
			"flink-go sql -t remote -D 'execution.state-recovery.path=/a b' " + options +
				" -i <init.sql> -f <script.sql>\nIf the script has other jobs, leave out their INSERTs.",
		},
		{
			(&app{jobmanager: "b:8081"}).resumeCommand("/a", false, new(rest.JobProgram)),
			"flink-go run -s /a -m b:8081 <program> [arguments]",
		},
		{
			new(app).resumeCommand("/a", false, &rest.JobProgram{Dir: "/dev"}),
			"flink-go run -s /a <program> [arguments]\n" +
				"The job was started in /dev. If it uses relative paths, start it there.",
		},
		{
			new(app).resumeCommand("/a", false, nil),
			"flink-go run -s /a <program> [arguments]\nAlso repeat the -D settings with which the job was started.",
		},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}
