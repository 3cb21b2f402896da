package envscan

import (
	"bytes"
	"slices"
	"strings"
)

const (
	viper     = "github.com/spf13/viper."
	envconfig = "github.com/kelseyhightower/envconfig."
)

// computedNames has the parts from which a program builds the names of variables, all in the form of asName.
type computedNames struct {
	prefixes []string // each variable that begins with one may be meant for the program
	keys     []string // the ends of names
	bare     bool     // a key alone is a name too
	// mentions begin with a constant of the program. They are empty unless it computes names.
	mentions []string
}

// asName spells a configuration key as a variable.
func asName(key string) string { return strings.ToUpper(separators.Replace(key)) }

var separators = strings.NewReplacer(".", "_", "-", "_")

// links reports whether the binary has a function, even if each call of it is inlined.
func (s *scan) links(name string) bool { return bytes.Contains(s.content, []byte(name+"\x00")) }

func (s *scan) computedNames(readers map[uint64]bool) (c computedNames) {
	computes := len(s.callsOf(s.named("os.Environ", "syscall.Environ", "github.com/knadh/koanf",
		"github.com/caarlos0/env"))) > 0
	formatters := s.named("runtime.concatstring", "fmt.Sprintf")
	for _, calls := range s.callers {
		for i, call := range calls {
			if !readers[call.target] || len(call.constants) > 0 {
				continue
			}
			computes = true
			if i > 0 && formatters[calls[i-1].target] && len(calls[i-1].constants) > 0 {
				prefix, _, _ := strings.Cut(calls[i-1].constants[0], "%")
				c.prefixes = append(c.prefixes, prefix)
			}
		}
	}
	for _, prefix := range s.arguments(s.named(envconfig+"Process", envconfig+"MustProcess")) {
		c.prefixes = append(c.prefixes, asName(prefix)+"_")
	}
	c.prefixes = slices.DeleteFunc(c.prefixes, func(p string) bool { return len(p) < 2 || !strings.HasSuffix(p, "_") })
	// flink-go uses viper too, and the linker keeps all its methods in a program that calls methods by reflection.
	if s.links(viper+"(*Viper).AutomaticEnv") && len(s.callsOf(s.named(viper))) > 0 {
		computes, c.bare = true, !s.links(viper+"(*Viper).SetEnvPrefix")
		getters := s.named(viper+"Get", viper+"(*Viper).Get", viper+"SetDefault", viper+"(*Viper).SetDefault",
			viper+"(*Viper).IsSet", viper+"(*Viper).BindPFlag", viper+"(*Viper).BindFlagValue")
		spell := strings.ToUpper
		if s.links(viper + "(*Viper).SetEnvKeyReplacer") {
			spell = asName
		}
		for _, key := range s.arguments(getters) {
			c.keys = append(c.keys, spell(key))
		}
	}
	if computes || len(s.callsOf(s.named(viper+"(*Viper).BindEnv", viper+"(*Viper).MustBindEnv"))) > 0 {
		for _, text := range s.mentions() {
			c.mentions = append(c.mentions, asName(text))
		}
	}
	return c
}

func (c *computedNames) isMentioned(text string) bool {
	return len(text) > 1 && slices.ContainsFunc(c.mentions, func(m string) bool { return strings.HasPrefix(m, text) })
}

// Reads reports whether the program reads a variable, by a constant name or by one that it builds.
func (p *Program) Reads(name string) bool {
	c := &p.computed
	builds := func(key string) bool {
		prefix, found := strings.CutSuffix(name, "_"+key)
		return c.bare && name == key || !c.bare && found && c.isMentioned(prefix)
	}
	return slices.Contains(p.Names, name) || slices.ContainsFunc(c.keys, builds)
}

// ofSession are the first words of variables that a login or a tool sets.
var ofSession = strings.Fields(
	"USER PWD SHELL TERM MAIL DISPLAY EDITOR LESS LS LC SSH XDG HTTP HTTPS NO GO CGO CI FLINK")

// MayRead reports whether the program computes names, and has a constant that begins with the first word of this one.
func (p *Program) MayRead(name string) bool {
	word, _, _ := strings.Cut(name, "_")
	begins := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	return slices.ContainsFunc(p.computed.prefixes, begins) ||
		!slices.Contains(ofSession, word) && p.computed.isMentioned(word)
}
