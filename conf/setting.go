package conf

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// IsSQLKey tells whether a key is only for SQL and the Table API.
func IsSQLKey(key string) bool {
	return strings.HasPrefix(key, "table.") || strings.HasPrefix(key, "sql-client.")
}

// IsPlannerKey tells whether a SQL session begins with the configuration's value of a key.
func IsPlannerKey(key string) bool {
	return strings.HasPrefix(key, "table.") || strings.HasPrefix(key, "execution.batch") ||
		key == ParallelismDefault.Key || key == ExecutionRuntimeMode.Key || keyTable().known[key].class == refusedBySQL
}

// In returns the value of the option among the settings of a SQL session, which CheckSetting has accepted.
func (o Option[T]) In(settings map[string]string) T {
	text, isSet := settings[o.Key]
	for i := 0; !isSet && i < len(o.Older); i++ {
		text, isSet = settings[o.Older[i]]
	}
	text = strings.TrimSpace(text)
	if v, err := o.Type.Parse(text); err == nil && text != "" {
		return v
	}
	return o.Default
}

// CheckSetting judges a setting of a SQL session. It returns an error for one that is refused or for an invalid value
// of a SQL key, and a warning for one without effect.
func CheckSetting(key, text string) (warning string, err error) {
	t, text := keyTable(), strings.TrimSpace(text)
	if d, ok := t.inForce[key]; ok && IsSQLKey(key) && text != "" {
		if _, err := d.parse(text); err != nil {
			return "", fmt.Errorf("setting %s: %q: want %s", key, mask(key, text), d.expected())
		}
	}
	if _, isEntry := t.prefixOf(key); isEntry || t.inForce[key] != nil || t.older[key] != "" {
		return "", nil
	}
	switch k, ok := t.findKnown(key); {
	case !ok && t.nearest(key) != "":
		return fmt.Sprintf("the setting %s has no effect; did you mean %s?", mask("", key), t.nearest(key)), nil
	case !ok:
		return fmt.Sprintf("the setting %s has no effect: it is unknown", mask("", key)), nil
	case k.passes(text):
		return "", nil
	case k.class == harmless:
		return fmt.Sprintf("the setting %s %s", key, k.noEffect()), nil
	default:
		return "", fmt.Errorf("setting %s: %q: want %s", key, mask(key, text), k.expected())
	}
}

// SQLWarnings returns the findings about the SQL keys among some settings, of which Config.Warnings says nothing.
func SQLWarnings(settings map[string]string) (warnings []string) {
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if !IsSQLKey(key) {
			continue
		}
		if warning, err := CheckSetting(key, settings[key]); err != nil {
			warnings = append(warnings, "SQL is refused because of the "+err.Error())
		} else if warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}
