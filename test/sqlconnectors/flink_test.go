//go:build e2e

package sqlconnectors

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/test/chaos/machine"
	"github.com/flink-go/flink-go/test/kafka/server"
)

// serverScript runs a script of test/e2e/servers, and returns what it prints.
func serverScript(t *testing.T, name, command string, env ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command("../e2e/servers/"+name, command)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 3 {
		prereq.Missing(t, stderr.String())
	}
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, command, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func startRegistry(t *testing.T) string {
	t.Helper()
	ports, err := machine.FreePorts(1)
	must(t, err)
	port := "REGISTRY_PORT=" + strconv.Itoa(ports[0])
	t.Cleanup(func() { serverScript(t, "registry.sh", "stop", port) })
	return serverScript(t, "registry.sh", "start", port)
}

// oneAtATime returns another URL of a registry, which passes on one request after the other. Apicurio answers one of
// two simultaneous registrations of a new schema with status 500, and Flink does not repeat the request.
func oneAtATime(t *testing.T, registry string) string {
	t.Helper()
	target, err := url.Parse(registry)
	must(t, err)
	var turn sync.Mutex
	proxy := httputil.NewSingleHostReverseProxy(target)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		turn.Lock()
		defer turn.Unlock()
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	return front.URL
}

// runFlink runs a script that has one statement in each line.
func runFlink(t *testing.T, classpath, script string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*patience)
	defer cancel()
	dir := t.TempDir()
	java := func(args ...string) {
		options := []string{"-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.io.tmpdir=" + dir}
		if out, err := exec.CommandContext(ctx, "java", append(options, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("Flink: %v\n%.8000s", err, out)
		}
	}
	sources, err := filepath.Glob("testdata/flink/*.java")
	must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, "script.sql"), []byte(script), 0o600)))
	java(append([]string{"com.sun.tools.javac.Main", "-proc:none", "-cp", classpath, "-d", dir}, sources...)...)
	java("-cp", classpath+dir, "RunScript", filepath.Join(dir, "script.sql"))
}

// sharedTable is written by both engines from one file, to the topics NAME_ours and NAME_flink. Flink also copies our
// topic to NAME_echo. A table without a key has directories in place of the topics.
type sharedTable struct {
	name       string
	key, value string // a format and its options, with spaces between them
	sameValues bool   // the values have the same bytes, too

	columns, input string
	keyFields      []string
}

const (
	sharedRows       = 60
	sharedPartitions = 3
)

func sharedTables(registry string) []*sharedTable {
	const nulls = " null-literal=NULL" // without it, Flink cannot read its own NULL
	confluent := "avro-confluent url=" + registry
	return []*sharedTable{
		{name: "json", key: "json", value: "json"},
		{
			name: "iso", key: "json timestamp-format.standard=ISO-8601 encode.decimal-as-plain-number=true",
			value: "json timestamp-format.standard=ISO-8601 encode.ignore-null-fields=true",
		},
		{name: "csv", key: "csv" + nulls, value: "csv" + nulls},
		{
			name: "pipes", key: "csv field-delimiter=| write-bigdecimal-in-scientific-notation=true" + nulls,
			value: "csv field-delimiter=| quote-character=~" + nulls,
		},
		{name: "escapes", key: `csv escape-character=\` + nulls, value: `csv escape-character=\` + nulls},
		{name: "avro", key: "avro", value: "avro", sameValues: true},
		// This registry gives our spelling of the value's schema an ID of its own.
		{name: "confluent", key: confluent, value: confluent},
		{name: "debezium", key: "raw", value: "debezium-json"},
		{name: "debezium_avro", key: "json", value: "debezium-" + confluent},
		{name: "json_files", value: "json"},
		{name: "iso_files", value: "json timestamp-format.standard=ISO-8601 encode.ignore-null-fields=true"},
		{name: "csv_files", value: "csv" + nulls},
		{name: "pipes_files", value: "csv field-delimiter=| quote-character=~" + nulls},
		{name: "escapes_files", value: `csv escape-character=\` + nulls},
		{name: "avro_files", value: "avro"},
		{name: "deflate_files", value: "avro codec=deflate"},
	}
}

// generate writes the input, whose columns are id, those of the key, and those of the value.
func (s *sharedTable) generate(t *testing.T, random *rand.Rand) {
	t.Helper()
	columnsFor := func(format string) []generatedType {
		g := generator{random, strings.HasPrefix(format, "csv"), strings.Contains(format, "avro")}
		switch format {
		case "":
			return nil
		case "raw":
			return g.scalars(false)[:1]
		}
		return g.columns()
	}
	keys := columnsFor(s.key)
	all := append(slices.Clone(keys), columnsFor(s.value)...)
	s.columns = "id INT"
	for i, c := range all {
		s.columns += fmt.Sprintf(", c%d %s", i, c.sql)
		if i < len(keys) {
			s.keyFields = append(s.keyFields, fmt.Sprint("c", i))
		}
	}
	var lines bytes.Buffer
	for id := range sharedRows {
		row := map[string]any{"id": id}
		for i, c := range all {
			row[fmt.Sprint("c", i)] = c.value()
		}
		must(t, json.NewEncoder(&lines).Encode(row))
	}
	s.input = filepath.Join(t.TempDir(), "input.json")
	must(t, os.WriteFile(s.input, lines.Bytes(), 0o600))
}

// definitions are the same for both engines.
func (s *sharedTable) definitions(address string) string {
	script := fmt.Sprintf("CREATE TABLE %s_input (%s)", s.name, s.columns) +
		with("connector=filesystem", "format=json", "path="+s.input)
	for _, writer := range []string{"_ours", "_flink", "_echo"} {
		script += fmt.Sprintf("CREATE TABLE %s%s (%s)", s.name, writer, s.columns)
		if s.key == "" {
			dir := filepath.Join(filepath.Dir(s.input), "out"+writer)
			script += with(append(formatOptions("", s.value), "connector=filesystem", "path="+dir)...)
			continue
		}
		options := []string{
			"connector=kafka", "topic=" + s.name + writer, "properties.bootstrap.servers=" + address,
			"scan.startup.mode=earliest-offset", "scan.bounded.mode=latest-offset", "value.fields-include=EXCEPT_KEY",
			"key.fields=" + strings.Join(s.keyFields, ";"),
		}
		for _, part := range [][2]string{{"key", s.key}, {"value", s.value}} {
			if strings.Contains(part[1], "confluent") { // the topics take turns in one subject
				part[1] += " subject=" + s.name + "-" + part[0]
			}
			options = append(options, formatOptions(part[0]+".", part[1])...)
		}
		script += with(options...)
	}
	return script
}

// formatOptions spells out a format of a sharedTable.
func formatOptions(prefix, format string) []string {
	words := strings.Fields(format)
	options := []string{prefix + "format=" + words[0]}
	for _, option := range words[1:] {
		options = append(options, prefix+words[0]+"."+option)
	}
	return options
}

// fixedCases returns tables in a directory and the topic json_ours, for what the generated rows leave out.
func fixedCases(dir, address string) string {
	files := func(name, columns, format string) string {
		return "CREATE TABLE " + name + " (" + columns + ")" +
			with("connector=filesystem", "format="+format, "path="+filepath.Join(dir, name))
	}
	return files("arrays", "id INT, a ARRAY<STRING>", "csv") + files("sizes", "id INT, n INT", "json") +
		files("seen", "id INT, kind STRING, leader INT", "json") +
		"CREATE TABLE stamps (id INT, kind STRING METADATA FROM 'timestamp-type', " +
		"leader INT METADATA FROM 'leader-epoch')" +
		with("connector=kafka", "topic=json_ours", "properties.bootstrap.servers="+address, "format=json",
			"scan.startup.mode=earliest-offset", "scan.bounded.mode=latest-offset")
}

// sharedRecords returns the partition and key of each record of a topic, and the same with its value. Both are sorted.
func sharedRecords(t *testing.T, address, topic string) (keys, whole []string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic))
	must(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(keys) < sharedRows {
		fetches := client.PollFetches(ctx)
		must(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			key := fmt.Sprintf("%q in partition %d", r.Key, r.Partition)
			keys, whole = append(keys, key), append(whole, fmt.Sprintf("%s: %q", key, r.Value))
		})
	}
	return slices.Sorted(slices.Values(keys)), slices.Sorted(slices.Values(whole))
}

// createTopics returns when the broker serves all of them.
func createTopics(t *testing.T, address string, topics []string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	must(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		must(t, server.CreateTopic(ctx, client, topic, sharedPartitions))
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	isUnknown := func(topic kmsg.MetadataResponseTopic) bool { return topic.ErrorCode != 0 }
	for backoff := retry.NewBackoff(10*time.Millisecond, 200*time.Millisecond); ; must(t, backoff.Wait(ctx)) {
		response, err := request.RequestWith(ctx, client)
		if err == nil && !slices.ContainsFunc(response.Topics, isUnknown) {
			return
		}
	}
}

func wantSame(t *testing.T, what string, got, want []string) {
	t.Helper()
	if len(got) != sharedRows || len(want) != sharedRows {
		t.Fatalf("%s: got %d and %d rows, want %d", what, len(got), len(want), sharedRows)
	}
	for i := range got {
		if got[i] != want[i] {
			t.Errorf("%s:\n got %s\nwant %s", what, got[i], want[i])
			return
		}
	}
}

func TestTopicsAreSharedWithFlink(t *testing.T) {
	classpath, address := serverScript(t, "flink-kafka.sh", "classpath"), broker.Need(t)
	registry := startRegistry(t)
	t.Run("registry", func(t *testing.T) { testRegistry(t, registry) })
	tables, random := sharedTables(registry), rand.New(rand.NewPCG(1, seed()))
	fixed := fixedCases(t.TempDir(), address)
	definitions, ours := fixed, "INSERT INTO arrays VALUES (1, ARRAY['']), (2, ARRAY['a']); "
	theirs := "INSERT INTO sizes SELECT id, CARDINALITY(a) FROM arrays; INSERT INTO seen SELECT * FROM stamps; "
	var topics []string
	for _, s := range tables {
		s.generate(t, random)
		if s.key != "" {
			topics = append(topics, s.name+"_ours", s.name+"_flink", s.name+"_echo")
		}
		definitions += s.definitions(address)
		ours += fmt.Sprintf("INSERT INTO %[1]s_ours SELECT * FROM %[1]s_input; ", s.name)
		theirs += fmt.Sprintf("INSERT INTO %[1]s_flink SELECT * FROM %[1]s_input; "+
			"INSERT INTO %[1]s_echo SELECT * FROM %[1]s_ours; ", s.name)
	}
	createTopics(t, address, topics)
	_, err := execute(t.Context(), definitions+"EXECUTE STATEMENT SET BEGIN "+ours+"END;")
	must(t, err)
	definitions = strings.ReplaceAll(definitions, registry, oneAtATime(t, registry))
	runFlink(t, classpath, definitions+"EXECUTE STATEMENT SET BEGIN "+theirs+"END;")

	for _, s := range tables {
		t.Run(s.name, func(t *testing.T) {
			rowsOf := func(table string) []string {
				rows, err := execute(t.Context(), s.definitions(address)+"SELECT * FROM "+s.name+table)
				must(t, err)
				return rows
			}
			input := rowsOf("_input")
			wantSame(t, "Flink's records as we read them", rowsOf("_flink"), input)
			if s.key == "" {
				wantSame(t, "our files as we read them", rowsOf("_ours"), input)
				wantSame(t, "our files as Flink reads them", rowsOf("_echo"), input)
				return
			}
			ourKeys, ourRecords := sharedRecords(t, address, s.name+"_ours")
			keys, records := sharedRecords(t, address, s.name+"_flink")
			_, echoed := sharedRecords(t, address, s.name+"_echo")
			wantSame(t, "our keys", ourKeys, keys)
			wantSame(t, "our records as Flink reads them", echoed, records)
			if s.sameValues {
				wantSame(t, "our records", ourRecords, records)
			}
		})
	}
	t.Run("fixed cases", func(t *testing.T) {
		run(t, fixed+"SELECT * FROM sizes", "+I 1,0", "+I 2,1") // Flink has no array of one empty string in CSV
		run(t, fixed+"SELECT id, CARDINALITY(a) FROM arrays", "+I 1,1", "+I 2,1")
		flinks, err := execute(t.Context(), fixed+"SELECT * FROM seen")
		must(t, err)
		run(t, fixed+"SELECT * FROM stamps", flinks...)
	})
}

// seed lets a developer try other schemas and rows.
func seed() uint64 {
	n, _ := strconv.ParseUint(os.Getenv("FLINKGO_TEST_SEED"), 10, 64)
	return n
}
