package main

import (
	"fmt"
	"regexp"
	"strings"
)

// advisedCommand returns the arguments of the first command in a message that begins with some words.
func advisedCommand(message, words string) []string {
	// Punctuation, a placeholder or the next word of the sentence ends it.
	pattern := `flink-go (` + words + `\b.*?)(\.?(\n|$)|[,;)]|\. | <| on | with )`
	match := regexp.MustCompile(pattern).FindStringSubmatch(message)
	if match == nil {
		return nil
	}
	return strings.Fields(match[1])
}

// awaitAdvice asks flink-go until it advises a command that begins with some words, and returns that as printed.
func (r *run) awaitAdvice(words string, question ...string) (args []string, err error) {
	err = r.await("remedy", func() error {
		out, err := r.query(question...)
		if err != nil { // An error may have the advice too.
			out += err.Error()
		}
		args = advisedCommand(out, words)
		if args == nil {
			return fmt.Errorf("%v does not advise %q: %s", question, words, out)
		}
		return nil
	})
	return args, err
}

// statusOn is the question that asks one JobManager about the registry.
func statusOn(n *node) []string { return []string{"registry", "status", "-m", n.Name + ":8081"} }
