package connectortest

import (
	"fmt"
	"reflect"
	"slices"
)

// difference returns the records of want that got lacks, and those that it has in addition.
func difference[T any](got, want []T) (missing, surplus []T) {
	matched := make([]bool, len(got))
search:
	for _, w := range want {
		for i, g := range got {
			if !matched[i] && reflect.DeepEqual(g, w) {
				matched[i] = true
				continue search
			}
		}
		missing = append(missing, w)
	}
	for i, g := range got {
		if !matched[i] {
			surplus = append(surplus, g)
		}
	}
	return missing, surplus
}

// compare describes how got differs from want in any order, or returns nil.
func compare[T any](got, want []T, allowRepeats bool) error {
	missing, surplus := difference(got, want)
	if allowRepeats {
		surplus = slices.DeleteFunc(surplus, func(g T) bool {
			return slices.ContainsFunc(want, func(w T) bool { return reflect.DeepEqual(g, w) })
		})
	}
	if len(missing)+len(surplus) == 0 {
		return nil
	}
	const shown = 3
	return fmt.Errorf("of %d records, %d are missing (first: %+v) and %d are unexpected or repeated (first: %+v)",
		len(want),
		len(missing), missing[:min(len(missing), shown)], len(surplus), surplus[:min(len(surplus), shown)])
}
