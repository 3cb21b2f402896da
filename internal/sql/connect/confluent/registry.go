// Package confluent has the schema registry of a table, and the format json-confluent.
//
// A Registry is a value that tasks share. A Session belongs to one decoder or encoder.
package confluent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
	"github.com/flink-go/flink-go/internal/connector/shared/schemaref"
)

// Registry is what the options of a table say of its schema registry.
type Registry struct {
	Config schemaregistry.Config
	// Connect reads the secrets, and opens a Config with them.
	Connect func(schemaregistry.Config) (*schemaregistry.Client, error)
	Target  formats.Target
	Wording *strings.Replacer // names the table's options in the errors of the client
}

// Selects reports whether rows are written with a schema that the registry has already.
func (r *Registry) Selects() bool { return r.Config.UseLatest || r.Config.SchemaID > 0 }

// Reworded returns an error of writing or planning in terms of the table's options. Nothing skips those.
func (r *Registry) Reworded(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(r.Wording.Replace(err.Error()))
}

// Stored is a schema of the registry.
type Stored struct {
	sr.Schema
	ID int
	// Referenced has the schemas that it refers to, directly or not, by their names.
	Referenced map[string]string
}

// Current returns the schema that the options select, or else the latest one of the subject.
func (r *Registry) Current(ctx context.Context, want sr.SchemaType) (s Stored, _ error) {
	config := r.Config
	config.UseLatest = config.SchemaID == 0
	client, err := r.Connect(config)
	if err == nil {
		s.ID, s.Schema, err = client.WriterSchema(ctx, r.Target, "", nil)
	}
	if err == nil {
		err = s.complete(ctx, client, want)
	}
	return s, r.Reworded(err)
}

const maxReferences = 1000

func (s *Stored) complete(ctx context.Context, client *schemaregistry.Client, want sr.SchemaType) error {
	if s.Type != want {
		return fmt.Errorf("schema %d has the type %s, not %s: check the table's format", s.ID, s.Type, want)
	}
	s.Referenced = map[string]string{}
	for queue := s.References; len(queue) > 0; queue = queue[1:] {
		ref := queue[0]
		if _, known := s.Referenced[ref.Name]; known {
			continue
		}
		if len(s.Referenced) == maxReferences {
			return schemaref.Unavailable(fmt.Errorf("schema %d refers to more than %d others", s.ID, maxReferences))
		}
		found, err := client.Referenced(ctx, ref)
		if err != nil {
			return fmt.Errorf("schema %d: reference %s: %w", s.ID, ref.Name, err)
		}
		s.Referenced[ref.Name], queue = found.Schema, append(slices.Clip(queue), found.References...)
	}
	return nil
}

// Session opens a registry when it is first needed.
type Session struct {
	*Registry
	Context context.Context //nolint:containedctx // that of the subtask
	client  *schemaregistry.Client
}

// NewSession returns one whose requests do not end early until UseContext is called.
func (r *Registry) NewSession() Session { return Session{Registry: r, Context: context.Background()} }

// UseContext makes requests to the registry end with ctx.
func (s *Session) UseContext(ctx context.Context) { s.Context = ctx }

// Client returns the open registry.
func (s *Session) Client() (_ *schemaregistry.Client, err error) {
	if s.client == nil {
		if s.client, err = s.Connect(s.Config); err != nil {
			return nil, fmt.Errorf("%w: %w", formats.ErrUnavailable, err)
		}
	}
	return s.client, nil
}

// Fetch returns the schema that the header of a message names.
func (s *Session) Fetch(id int, want sr.SchemaType) (Stored, error) {
	stored := Stored{ID: id}
	client, err := s.Client()
	if err == nil {
		stored.Schema, err = client.SchemaFor(s.Context, s.Target, id)
	}
	if err == nil {
		err = stored.complete(s.Context, client, want)
	}
	return stored, err
}
