package captures_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/collection"
	"github.com/flink-go/flink-go/connectors/file"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/captures"
	"github.com/flink-go/flink-go/internal/control/jobbinary"
)

// branch adds the operators of one tenant.
type branch func(in *stream.Stream[int], tenant int)

// fingerprint builds the branch for each tenant, in the given order.
func fingerprint(add branch, order ...int) ([]graph.Capture, error) {
	env := stream.NewEnv("tenants", nil)
	in := stream.From(env, collection.Of(1))
	for _, tenant := range order {
		add(in, tenant)
	}
	sg, err := env.StreamGraph()
	if err != nil {
		return nil, err
	}
	return captures.Fingerprint(sg)
}

func inWorker(t *testing.T, add branch, order ...int) []graph.Capture {
	t.Helper()
	found, err := fingerprint(add, order...)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// inClient builds a branch for the tenants 0 to n-1, in a process that is started as a client is.
func inClient(t *testing.T, name string, n int) (found []graph.Capture) {
	t.Helper()
	launch := jobbinary.Launch{
		Path: os.Args[0], Args: []string{name, strconv.Itoa(n)}, Environ: os.Environ(), Role: jobbinary.Plan(),
	}
	cmd := launch.Command(t.Context())
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &found)
	}
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestMain(m *testing.M) {
	if os.Getenv(jobbinary.EnvRole) != "plan" {
		os.Exit(m.Run())
	}
	n, _ := strconv.Atoi(os.Args[2])
	branches := ordered()
	branches["other differences"], branches["padding"] = otherDifferences, withOldPadding()
	found, err := fingerprint(branches[os.Args[1]], []int{0, 1, 2}[:n]...)
	if err = errors.Join(err, json.NewEncoder(os.Stdout).Encode(found)); err != nil {
		panic(err)
	}
}

func filter(in *stream.Stream[int], keep func(int) bool) { stream.Discard(stream.Filter(in, keep)) }

type rule struct {
	name  string
	limit *int
}

func (r *rule) Process(ctx *stream.Context[stream.NoKey, int], n int) error { return nil }

// padded has five words in a slot of six, and unpadded fills such a slot.
type (
	padded struct {
		name *string
		_    [4]int
	}
	unpadded struct {
		_    padded
		last int
	}
)

// ordered returns branches that capture their tenant.
func ordered() map[string]branch {
	return map[string]branch{
		"number": func(in *stream.Stream[int], tenant int) { filter(in, func(n int) bool { return n == tenant }) },
		"variable": func(in *stream.Stream[int], tenant int) {
			filter(in, func(n int) bool { tenant++; return n == tenant })
		},
		"constant string": func(in *stream.Stream[int], tenant int) {
			name := []string{"aa", "bb", "cc"}[tenant]
			filter(in, func(n int) bool { return fmt.Sprint(n) == name })
		},
		"computed string": func(in *stream.Stream[int], tenant int) {
			name := fmt.Sprint("tenant-", tenant)
			filter(in, func(n int) bool { return fmt.Sprint(n) == name })
		},
		"function": func(in *stream.Stream[int], tenant int) {
			filter(in, []func(int) bool{
				func(n int) bool { return n < 0 }, func(n int) bool { return n == 0 }, func(n int) bool { return n > 0 },
			}[tenant])
		},
		"number and time": func(in *stream.Stream[int], tenant int) {
			start := time.Now()
			filter(in, func(n int) bool { return n == tenant && time.Since(start) > 0 })
		},
		"processor": func(in *stream.Stream[int], tenant int) {
			stream.Discard(stream.Process(in, &rule{name: "rule", limit: new(tenant)}))
		},
		"key selector": func(in *stream.Stream[int], tenant int) {
			stream.Discard(stream.Count(stream.KeyBy(in, func(n int) int { return n % (tenant + 1) })))
		},
		"sink directory": func(in *stream.Stream[int], tenant int) {
			stream.To(in, file.WriteLines[int](fmt.Sprint("/data/tenant-", tenant)))
		},
		"last word": func(in *stream.Stream[int], tenant int) {
			settings := &unpadded{last: tenant}
			filter(in, func(n int) bool { return n == settings.last })
		},
	}
}

func TestOrderIsDetected(t *testing.T) {
	for name, add := range ordered() {
		submitted := inClient(t, name, 3)
		if err := captures.Compare(submitted, inWorker(t, add, 0, 1, 2)); err != nil {
			t.Errorf("%s, same order: %v", name, err)
		}
		err := captures.Compare(submitted, inWorker(t, add, 1, 2, 0))
		if err == nil || !strings.Contains(err.Error(), "captures_test.go") {
			t.Errorf("%s, another order: got %v, want an error with the position", name, err)
		}
	}
}

func otherDifferences(in *stream.Stream[int], tenant int) {
	start, salt, log := time.Now(), rand.Uint64(), slog.New(slog.DiscardHandler).With("tenant", tenant)
	seen, on, done := map[int]bool{}, new(true), make(chan struct{})
	for i := range 20 {
		seen[i*(tenant+1)] = i%2 == 0
	}
	filter(in, func(n int) bool {
		log.Info("record", "start", start, "salt", salt, "done", done)
		return *on && seen[n]
	})
}

// Values that differ between processes without changing the order must not refuse a correct program.
func TestOtherDifferencesAreIgnored(t *testing.T) {
	submitted := inClient(t, "other differences", 2)
	for range 30 {
		if err := captures.Compare(submitted, inWorker(t, otherDifferences, 0, 1)); err != nil {
			t.Fatal(err)
		}
	}
}

// withOldPadding returns a branch whose three tenants capture equal objects. These take the slots of freed objects,
// whose last words were 1, 2 and 3, starting with any of them.
func withOldPadding() branch {
	garbage, first := make([]*unpadded, 3000), rand.IntN(3)
	for i := range garbage {
		garbage[i] = &unpadded{last: (first+i)%3 + 1}
	}
	for i := range garbage {
		if i%90 != 0 { // The others keep the free slots from being used for objects of another size.
			garbage[i] = nil
		}
	}
	runtime.GC()
	settings := make([]*padded, 1000)
	for i := range settings {
		settings[i] = &padded{}
	}
	return func(in *stream.Stream[int], tenant int) {
		runtime.KeepAlive(garbage)
		own := settings[len(settings)-1-tenant]
		filter(in, func(int) bool { return own.name == nil })
	}
}

func TestPaddingIsIgnored(t *testing.T) {
	var workers []graph.Capture
	for range 10 {
		workers = append(workers, inWorker(t, withOldPadding(), 0, 1, 2)...)
	}
	for range 10 {
		if err := captures.Compare(inClient(t, "padding", 3), workers); err != nil {
			t.Fatal(err)
		}
	}
}
