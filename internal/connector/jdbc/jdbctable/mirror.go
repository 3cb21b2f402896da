package jdbctable

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/shared/mirrortable"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
)

// MirrorTarget returns the function that reads the options of a database as the target of a mirror. quote returns a
// name for its statements, and nameBytes is that of mirrortable.Target.
func MirrorTarget(
	quote func(string) string, nameBytes int, schemes ...string,
) func(map[string]string) (*mirrortable.Target, error) {
	const sessions = 48 // PostgreSQL allows 100 by default.
	return func(options map[string]string) (*mirrortable.Target, error) {
		if !slices.ContainsFunc(schemes, func(s string) bool { return strings.HasPrefix(options["url"], "jdbc:"+s+":") }) {
			return nil, option.Errorf("url", "the option url must begin with jdbc:%s://", schemes[0])
		}
		table := func(name, _ []string, properties map[string]string) (map[string]string, error) {
			if len(name) != 2 || len(properties) > 0 {
				return nil, fmt.Errorf("a table of %s has a name of two parts, and no table-options", schemes[0])
			}
			all := maps.Clone(options)
			all["connector"], all["table-name"] = "jdbc", quote(name[0])+"."+quote(name[1])
			return all, nil
		}
		return &mirrortable.Target{Options: table, NestsAsText: true, Sessions: sessions, NameBytes: nameBytes},
			mirrortable.Only(options, "url", "username", "password", "sink.max-retries")
	}
}
