package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/internal/sys/lazy"
)

// This file is about the arguments of a user's program.

var flagOrSeparator = lazy.Regexp(`^--?\pL|^--$`)

// withoutSeparator removes a -- between a program and its flags, which Go's flag package would otherwise ignore in
// silence. The program still gets a -- before anything else, such as a negative number.
func withoutSeparator(args []string) []string {
	if len(args) > 2 && args[1] == "--" && flagOrSeparator().MatchString(args[2]) {
		return slices.Concat(args[:1], args[2:])
	}
	return args
}

// warnOfMisplacedFlags is for those that the program gets as they are, although that is probably not meant.
func (a *app) warnOfMisplacedFlags(c *cobra.Command, args []string) {
	if len(args) < 2 || isScript(args) || isPipeline(args) {
		return
	}
	for i, arg := range args {
		if i > 1 && arg == "--" && args[i-1] != "--" && len(programFlags(args[i:])) > 0 {
			a.warnOnce("the program gets this -- too, and Go's flag package ignores the flags after it: " +
				"put flink-go's options before the program, and leave out the --")
			return
		}
		name, _, _ := strings.Cut(arg, "=")
		if args[1] != "--" && isOptionOf(c, name) {
			a.warnOnce(fmt.Sprintf("%s goes to the program: put it before the program if it is for flink-go, "+
				"and otherwise write -- directly after the program", name))
		}
	}
}

// isOptionOf leaves out -p and -h, which many programs define with the same meaning.
func isOptionOf(c *cobra.Command, name string) bool {
	if strings.HasPrefix(name, "-D") && strings.Contains(name, ".") { // This is -Dkey=value.
		name = "-D"
	}
	if len(name) == 2 && name[0] == '-' {
		return name != "-p" && name != "-h" && c.Flags().ShorthandLookup(name[1:]) != nil
	}
	if strings.HasPrefix(name, "--") {
		return c.Flags().Lookup(name[2:]) != nil
	}
	return len(name) > 2 && name[0] == '-' && areSwitchesOf(c, name[1:])
}

// areSwitchesOf reports whether each letter is an option without a value, as in -dn.
func areSwitchesOf(c *cobra.Command, letters string) bool {
	for i := range len(letters) {
		option := c.Flags().ShorthandLookup(letters[i : i+1])
		if option == nil || option.NoOptDefVal == "" {
			return false
		}
	}
	return true
}

// warnOfLostFlags is for an upgrade whose arguments replace those of the job. It shows no values, which may be secret.
func (a *app) warnOfLostFlags(before, now []string) {
	kept := programFlags(now)
	lost := slices.DeleteFunc(programFlags(before), func(name string) bool { return slices.Contains(kept, name) })
	if len(lost) > 0 {
		a.warnOnce("the new arguments replace all of the job's, so it loses -" + strings.Join(lost, ", -"))
	}
}

var flagName = lazy.Regexp(`^--?(\pL[\w.-]*)(=|$)`)

func programFlags(args []string) (names []string) {
	for _, arg := range args {
		match := flagName().FindStringSubmatch(arg)
		if match != nil {
			names = append(names, match[1])
		}
	}
	return names
}
