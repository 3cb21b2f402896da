package kafkatable

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/shared/mirrortable"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
)

func init() { mirrortable.Targets["kafka"] = newMirrorTarget }

// Layout implements mirrortable.Log.
func (t *topic) Layout(ctx context.Context) (partitions int, expires bool, _ error) {
	return t.read.Layout(ctx)
}

// newMirrorTarget gives each table a topic. A record of an earlier layout is read back as far as it fits.
func newMirrorTarget(options map[string]string) (*mirrortable.Target, error) {
	const sessions, servers = 64, "properties.bootstrap.servers"
	if _, ok := options["topic"]; ok {
		return nil, option.Errorf("topic", "a mirror does not support the option topic, because each table needs its own: "+
			"name them with route")
	}
	table := func(name, key []string, properties map[string]string) (map[string]string, error) {
		if len(properties) > 0 {
			return nil, errors.New("a topic has no table-options")
		}
		all := maps.Clone(options)
		delete(all, "partition.strategy")
		maps.Copy(all, map[string]string{
			"connector": "kafka", "topic": strings.Join(name, "."), "key.fields": strings.Join(key, ";"),
			"key.format": cmp.Or(all["key.format"], "json"), "value.format": "debezium-json",
			servers:             regexp.MustCompile(`\w+://`).ReplaceAllString(all[servers], ""),
			"scan.startup.mode": "earliest-offset", "scan.bounded.mode": "latest-offset",
			"value.debezium-json.ignore-parse-errors": "true",
		})
		return all, nil
	}
	return &mirrortable.Target{Options: table, IsLog: true, Sessions: sessions}, mirrortable.Only(options, "properties.*",
		"key.format=json", "key.format=csv", "value.format=debezium-json", "partition.strategy=hash-by-key")
}
