package main

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/sqlcluster"
	"github.com/flink-go/flink-go/internal/control/change"
)

var notInVariable = regexp.MustCompile(`\W`)

// howToResume returns the command that continues an ended job from the snapshot that its explanation names.
func howToResume(ctx context.Context, client *rest.Client, id core.JobID, e *rest.Explanation) string {
	var settings map[string]string
	if e.ResumeSettings != nil {
		settings = *e.ResumeSettings
	}
	if !runsScript(ctx, client, id) {
		return resumeCommand(e.ResumeFrom, false, settings)
	}
	if stored, err := sqlcluster.Catalog(ctx, client); err == nil && stored != nil {
		for _, t := range stored.Tables {
			if t.Run.Job == id {
				name := strings.ReplaceAll(printable(t.Name), "`", "``")
				return "flink-go sql -t remote -e " + shellQuote("ALTER MATERIALIZED TABLE `"+name+"` RESUME") +
					"\nRemove the cause first. If the table must start without its state, write REFRESH for RESUME."
			}
		}
	}
	return resumeCommand(e.ResumeFrom, true, settings)
}

// resumeSettings returns the settings of a running job, as its explanation will have them when it has ended.
func resumeSettings(program rest.JobProgram) map[string]string {
	settings := map[string]string{}
	maps.Copy(settings, program.Settings)
	for _, key := range program.Withheld {
		settings[key] = conf.Masked
	}
	return settings
}

// resumeCommand starts a job from a snapshot with its earlier settings, which are nil if they are not known.
func resumeCommand(path string, isScript bool, settings map[string]string) string {
	words := []string{"flink-go run -s", shellQuote(printable(path))}
	program := "<program> [arguments]"
	if isScript {
		restore := conf.ExecutionStateRecoveryPath.Key + "=" + printable(path)
		words, program = []string{"flink-go sql -t remote -D", shellQuote(restore)}, "-f <script.sql>"
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		switch value := settings[key]; {
		case key == change.PlannerSetting: // The snapshot decides that.
		case value == conf.Masked || printable(value) != value: // The shell refuses the command without the variable.
			variable := "VALUE_OF_" + notInVariable.ReplaceAllString(strings.ToUpper(key), "_")
			words = append(words, "-D", shellQuote(printable(key))+`="${`+variable+`:?}"`)
		default:
			words = append(words, "-D", shellQuote(printable(key+"="+value)))
		}
	}
	command := strings.Join(append(words, program), " ")
	if settings == nil {
		command += "\nAlso repeat the -D settings with which the job was started."
	}
	return command
}
