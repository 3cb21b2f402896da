package conf

import (
	"maps"
	"slices"
	"strings"
)

// Reporter is one reporter of metrics or traces, by the settings below metrics.reporter.<name> or traces.reporter.<name>.
type Reporter struct {
	Name     string
	Factory  string            // factory.class
	Settings map[string]string // by key below the reporter's
	prefix   string            // metrics.reporter or traces.reporter
}

const (
	reporterFactory = "factory.class"
	reporterHost    = "host"
	reporterPort    = "port"
)

// MetricReporters are the reporters of metrics to start, by name.
func (c *Config) MetricReporters() []Reporter {
	return reporters(c, MetricsReporters, MetricsReporter)
}

// TraceReporters are the reporters of traces to start, by name.
func (c *Config) TraceReporters() []Reporter { return reporters(c, TracesReporters, TracesReporter) }

func reporters(c *Config, names Option[[]string], settings Option[map[string]string]) []Reporter {
	all := map[string]*Reporter{}
	for key, value := range settings.Get(c) {
		name, key, ok := strings.Cut(key, ".")
		if !ok {
			continue
		}
		r := all[name]
		if r == nil {
			r = &Reporter{Name: name, Settings: map[string]string{}, prefix: settings.Key}
			all[name] = r
		}
		r.Settings[key] = value
		if key == reporterFactory {
			r.Factory = value
		}
	}
	chosen, set := names.Lookup(c)
	var out []Reporter
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if r := all[name]; r.Factory != "" && (!set || slices.Contains(chosen, name)) {
			out = append(out, *r)
		}
	}
	return out
}

// Key is the configuration key of one of its settings.
func (r Reporter) Key(setting string) string { return r.prefix + "." + r.Name + "." + setting }

// Host is the interface that it listens on: this machine only, unless somebody chose another.
func (r Reporter) Host() string {
	if h := r.Settings[reporterHost]; h != "" {
		return h
	}
	return "localhost"
}

// Local tells whether that is this machine only.
func (r Reporter) Local() bool { return IsLoopback(r.Host()) }

// Ports are those that it may listen on; otherwise is used where none are set.
func (r Reporter) Ports(otherwise int) (Ports, error) {
	text, set := r.Settings[reporterPort]
	if !set {
		return Ports{{otherwise, otherwise}}, nil
	}
	p, err := parsePorts(text)
	if err != nil {
		return nil, Fault{Value{Key: r.Key(reporterPort), Text: text}, ports().Want}
	}
	return p, nil
}

// List is a setting with several values, separated by semicolons.
func (r Reporter) List(setting string) []string {
	all, _ := listOf("").Parse(r.Settings[setting]) // every text is a list
	return all
}

// Pairs is a setting that is a map: k1:v1,k2:v2, the same with semicolons, {k1: v1}, or keys below the setting.
func (r Reporter) Pairs(setting string) map[string]string {
	text := r.Settings[setting]
	out, err := parsePairs(text, ",")
	if err != nil || strings.Contains(text, ";") && !strings.HasPrefix(text, "{") {
		out = map[string]string{}
		for _, v := range splitQuoted(text, ";") {
			if key, value, ok := strings.Cut(v, ":"); ok {
				out[strings.TrimSpace(key)] = strings.TrimSpace(value)
			}
		}
	}
	for key, value := range r.Settings {
		if name, ok := strings.CutPrefix(key, setting+"."); ok {
			out[name] = value
		}
	}
	return out
}
