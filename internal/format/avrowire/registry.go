package avrowire

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"
)

// OtherTypeError is the error for a schema of a registry that is not Avro's.
type OtherTypeError struct{ Type sr.SchemaType }

func (e OtherTypeError) Error() string { return fmt.Sprintf("its type is %s, not AVRO", e.Type) }

// EachSchema calls parse for the schemas that a stored one refers to, each after its own references, and then for that
// one.
func EachSchema(
	ctx context.Context, fetch func(context.Context, sr.SchemaReference) (sr.Schema, error), stored sr.Schema,
	parse func(text string) error,
) error {
	seen := map[sr.SchemaReference]bool{}
	var visit func(sr.Schema) error
	visit = func(stored sr.Schema) error {
		if stored.Type != sr.TypeAvro {
			return OtherTypeError{stored.Type}
		}
		for _, ref := range stored.References {
			if seen[ref] {
				continue
			}
			seen[ref] = true
			referenced, err := fetch(ctx, ref)
			if err == nil {
				err = visit(referenced)
			}
			if err != nil {
				return fmt.Errorf("reference %s: %w", ref.Name, err)
			}
		}
		return parse(stored.Schema)
	}
	return visit(stored)
}
