package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/pflag"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/graph/compat"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sys/secret"
)

// editReport is what check says about a SQL script: a verdict, a line for each change, and the command to run next.
type editReport struct {
	script  string
	from    string   // the job or savepoint, as the user has named it
	running bool     // it is a job
	options []string // of the command line, which the next command needs too

	states   []compat.State
	result   compat.Result
	refusal  error    // why the state cannot be restored even with consent, or nil
	noRefill []string // why upgrade --refill would be refused

	usesConsent bool // see change.Verdict; no state shows that a refill is unfinished
}

func (r *editReport) has(outcomes ...compat.Outcome) bool {
	return slices.ContainsFunc(r.states, func(s compat.State) bool { return slices.Contains(outcomes, s.Outcome) })
}

func (r *editReport) needsConsent() bool { return r.usesConsent || r.has(compat.Dropped, compat.Empty) }

// meanings complete a sentence about a script.
var meanings = map[compat.Result]string{
	compat.Same:       "gives the same result as if it had always run",
	compat.FromNowOn:  "applies from now on, with earlier rows left as they are",
	compat.Incomplete: "gives an incomplete result, which does not cover all rows read so far",
}

// meaning takes a job without descriptions for one of which nothing is shown.
func (r *editReport) meaning() string { return meanings[cmp.Or(r.result, compat.FromNowOn)] }

func (r *editReport) verdict() string {
	from := "the savepoint"
	if r.running {
		from = "job " + r.from
	}
	word := "From now on"
	switch {
	case r.refusal != nil:
		return fmt.Sprintf("No: %s cannot continue from the state of %s.", r.script, from)
	case r.needsConsent():
		word = "Only with consent"
	case r.has(compat.Unchecked):
		return fmt.Sprintf("Not sure: only starting %s shows whether all state of %s fits. If not, nothing is lost. "+
			"If so, it %s.", r.script, from, r.meaning())
	case r.result == compat.Same:
		word = "Yes"
	case r.result == compat.Incomplete:
		word = "Incomplete"
	}
	return fmt.Sprintf("%s: %s can continue from %s, and %s.", word, r.script, from, r.meaning())
}

// costs says which rows consent loses or repeats.
func (r *editReport) costs() (lines []string) {
	if !r.needsConsent() {
		return nil
	}
	if !r.has(compat.Dropped, compat.Empty) {
		return []string{"With consent, unfinished work is abandoned, such as changes that a refill has yet to write."}
	}
	for _, s := range r.states {
		var cost string
		switch of := inTermsOfSQL(s.Operator); {
		case s.Outcome == compat.Added && s.Name == sqlstate.Position && s.Kind == "":
			cost = of + " is read as in a new job, so any rows already read under another table name are repeated"
		case s.Outcome == compat.Dropped && s.Name != "":
			cost = of + " loses only the state that the script no longer uses"
		case s.Outcome == compat.Dropped:
			cost = of + " loses its state, and the rows that were written from it are no longer updated"
		case s.Outcome != compat.Empty || s.Details == nil:
			continue
		case s.Name == sqlstate.WrittenRows:
			cost = of + " keeps the rows that it has, and gets only those that arrive or change later"
		case sqlstate.StartsEmpty(s.Details):
			cost = of + " lacks all rows read so far in its " + s.Name
		default:
			cost = of + " keeps its " + s.Name + " as the earlier script has read them"
		}
		if cost = "With consent, " + cost + "."; !slices.Contains(lines, cost) {
			lines = append(lines, cost)
		}
	}
	return lines
}

// next returns the command that gives the result as if the script had always run, and any other that applies it.
func (r *editReport) next() string {
	script, from := shellQuote(r.script), shellQuote(r.from)
	command := func(name string, args ...string) string {
		return strings.Join(slices.Concat([]string{"flink-go", name}, r.options, args), " ")
	}
	apply := []string{"-D", shellQuote(conf.ExecutionStateRecoveryPath.Key + "=" + r.from), "-f", script}
	verb, consent := "sql", []string{"-D", conf.ExecutionStateRecoveryIgnoreUnclaimed.Key + "=true"}
	exact := "to compute all rows again, empty the targets and run " + command("sql", "-f", script)
	if r.running {
		verb, consent, apply = "upgrade", []string{"--allowNonRestoredState"}, []string{from, script}
		exact = command("upgrade", "--refill", from, script)
	}
	if r.noRefill != nil {
		exact = "change the script, and run " + command("check", "--from", from, script)
	}
	if r.needsConsent() {
		apply = append(consent, apply...)
	}
	switch {
	case r.running && r.has(compat.Refused):
		return exact
	case errors.Is(r.refusal, errCannotResume):
		return "use a later savepoint, or refill the job that has run last: " +
			command("upgrade", "--refill", "<job>", script)
	case r.refusal != nil:
		return "change the script, and run " + command("check", "--from", from, script)
	case r.result == compat.Same:
		return command(verb, apply...)
	default:
		return exact + "\nOr, to accept that: " + command(verb, apply...)
	}
}

// printForUpgrade is the report of a command that goes on to apply the edit.
func (r *editReport) printForUpgrade(w io.Writer) error {
	if err := printChanges(w, r.script, r.states); err != nil || r.result == "" {
		return err
	}
	lines := append([]string{r.script + " " + r.meaning() + "."}, r.costs()...)
	if r.result != compat.Same && r.noRefill == nil {
		lines = append(lines, "To recompute earlier rows with this script: flink-go upgrade --refill "+r.from+" "+
			shellQuote(r.script))
	}
	return printLines(w, append(lines, r.refillRefusals()...))
}

func (r *editReport) refillRefusals() (lines []string) {
	for _, refusal := range r.noRefill {
		lines = append(lines, "A refill is refused: "+refusal)
	}
	return lines
}

func (r *editReport) print(w io.Writer) error {
	if _, err := fmt.Fprintln(w, printable(r.verdict())); err != nil {
		return err
	}
	if err := printChanges(w, r.script, r.states); err != nil {
		return err
	}
	var lines []string
	if r.refusal == nil {
		lines = r.costs()
	} else if !r.has(compat.Refused) {
		lines = strings.Split(r.refusal.Error(), "\n")
	}
	return printLines(w, slices.Concat(lines, r.refillRefusals(), strings.Split("Next: "+r.next(), "\n")))
}

func printLines(w io.Writer, lines []string) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(w, printable(line)); err != nil {
			return err
		}
	}
	return nil
}

// sqlWords replaces the kind of operator that follows the table in a title. Longer names come first.
var sqlWords = strings.NewReplacer(
	": GroupAggregate", ": aggregation", ": WindowAggregate", ": window aggregation", ": WindowJoin", ": window join",
	": WindowRank", ": window Top-N", ": WindowDeduplicate", ": window deduplication", ": Window", ": sessions",
	": TemporalJoin", ": temporal join", ": IntervalJoin", ": interval join", ": LookupJoin", ": lookup join",
	": Join", ": join", ": Rank", ": Top-N", ": Deduplicate", ": deduplication", ": Sort", ": ORDER BY",
	": FinalRows", ": final rows", ": Over", ": OVER", ": Match", ": MATCH_RECOGNIZE", ": Normalize", ": latest rows",
	": SinkMaterializer", ": result", ": MLPredict", ": ML_PREDICT", ": Train", ": ML_TRAIN",
	": VectorSearch", ": VECTOR_SEARCH",
)

var queueUID = regexp.MustCompile(`^([0-9a-f]{10} )+predictions of`)

func inTermsOfSQL(text string) string {
	return sqlWords.Replace(queueUID.ReplaceAllString(text, "rows that wait for model"))
}

// printChanges lists what is not simply kept, in the order of the script. It gives each explanation once.
func printChanges(w io.Writer, script string, states []compat.State) error {
	changes := mergedChanges(states)
	slices.SortStableFunc(changes, func(a, b compat.State) int {
		return cmp.Compare(uint(a.Line-1), uint(b.Line-1)) // those without a line come last
	})
	t, said := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0), map[string]bool{}
	for _, s := range changes {
		place, text := script, inTermsOfSQL(s.Operator)
		if s.Line > 0 {
			place += fmt.Sprint(":", s.Line)
		}
		if s.Name != "" {
			text += ": " + s.Name
		}
		if s.Outcome == compat.Dropped && s.Details == nil {
			s.Details = []string{"the script no longer has it"}
		}
		separator := ": "
		for _, detail := range s.Details {
			if !said[detail] {
				text, separator, said[detail] = text+separator+inTermsOfSQL(detail), "; ", true
			}
		}
		_, _ = fmt.Fprintf(t, "  %s\t%s\t%s\n", printable(place), s.Outcome, printable(text)) // Flush reports a failure
	}
	return t.Flush()
}

// mergedChanges makes one change of the states of an operator that have the same outcome for the same reason.
func mergedChanges(states []compat.State) (changes []compat.State) {
	for _, s := range states {
		i := slices.IndexFunc(changes, func(c compat.State) bool {
			return c.Operator == s.Operator && c.Outcome == s.Outcome &&
				(s.Details == nil || slices.Equal(c.Details, s.Details))
		})
		switch {
		case s.Details == nil && (s.Outcome == compat.Kept || s.Outcome == compat.Added):
		case i < 0:
			changes = append(changes, s)
		case s.Name != "" && changes[i].Name != "":
			changes[i].Name += ", " + s.Name
		}
	}
	return changes
}

// sharedOptions returns the options of a command line that also upgrade and sql have.
func sharedOptions(flags *pflag.FlagSet) (words []string) {
	flags.Visit(func(f *pflag.Flag) {
		if slices.Contains([]string{"from", "allowNonRestoredState", "json", "verify", "class"}, f.Name) {
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			key, setting, isSetting := strings.Cut(value, "=")
			if isSetting {
				value = key + "=" + secret.Mask(key, setting)
			}
			words = append(words, shellQuote("--"+f.Name+"="+syntax.MaskSecrets(value)))
		}
	})
	return words
}
