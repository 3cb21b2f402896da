// Package protoheader reads and makes the header that Protobuf messages have with a schema registry, for Go and SQL.
// It has no state.
package protoheader

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
	"github.com/flink-go/flink-go/internal/connector/shared/schemaref"
)

const maxIndexes = 100

// Split returns the ID of a message's schema, the indexes of its type there, and what follows the header.
func Split(data []byte) (id int, indexes []int, body []byte, err error) {
	if id, body, err = schemaregistry.SplitHeader(data); err != nil {
		return 0, nil, nil, err
	}
	if indexes, body, err = new(sr.ConfluentHeader).DecodeIndex(body, maxIndexes); err != nil {
		return 0, nil, nil, errors.New("protobuf: the schema registry header has no valid message indexes")
	}
	return id, indexes, body, nil
}

// Register registers the file of a message type, unless the registry selects one, and returns the header of its
// messages. text, unless it is "", is the source of that file, which then imports only what a registry knows.
func Register(
	ctx context.Context, client *schemaregistry.Client, normalizes bool, target formats.Target,
	message protoreflect.Descriptor, text string,
) ([]byte, error) {
	id, schema, err := client.WriterSchema(ctx, target, string(message.FullName()), func() (sr.Schema, error) {
		if text != "" {
			return sr.Schema{Type: sr.TypeProtobuf, Schema: text}, nil
		}
		subject, _ := client.Subject(target) // Only its context counts, and one that is derived has none.
		return schemaOf(ctx, client, subject, message.ParentFile(), map[string]int{})
	})
	// The indexes refer to the registry's form of the schema, in which a map may or may not be a nested message.
	if err == nil && (normalizes || message.Parent() != message.ParentFile()) {
		schema, err = client.SchemaFor(ctx, target, id)
	}
	if err != nil {
		return nil, err
	}
	return Header(id, schema, message.FullName())
}

// Header returns that of the messages of a type in a registered schema.
func Header(id int, schema sr.Schema, message protoreflect.FullName) ([]byte, error) {
	indexes := OutlineOf(schema.Schema).Find(message)
	if indexes == nil {
		return nil, fmt.Errorf("protobuf: schema %d has no message %s", id, message)
	}
	return new(sr.ConfluentHeader).AppendEncode(nil, id, indexes)
}

// schemaOf returns the schema of a file and registers its imports in the context of its subject.
// versions holds those that are registered already.
func schemaOf(
	ctx context.Context, client *schemaregistry.Client, subject string, file protoreflect.FileDescriptor,
	versions map[string]int,
) (sr.Schema, error) {
	descriptor, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(file))
	if err != nil {
		return sr.Schema{}, fmt.Errorf("protobuf: descriptor of %s: %w", file.Path(), err)
	}
	schema := sr.Schema{Type: sr.TypeProtobuf, Schema: base64.StdEncoding.EncodeToString(descriptor)}
	for i := range file.Imports().Len() {
		imported := file.Imports().Get(i)
		path := imported.Path()
		if builtIn(path) {
			continue
		}
		if _, ok := versions[path]; !ok {
			dependency, err := schemaOf(ctx, client, subject, imported, versions)
			if err != nil {
				return schema, err
			}
			if _, err := client.Register(ctx, schemaref.Subject(subject, path), dependency); err != nil {
				return schema, err
			}
			found, err := client.Lookup(ctx, schemaref.Subject(subject, path), dependency)
			if err != nil {
				return schema, err
			}
			versions[path] = found.Version
		}
		schema.References = append(schema.References,
			sr.SchemaReference{Name: path, Subject: path, Version: versions[path]})
	}
	return schema, nil
}

// builtIn tells whether the registry knows a file without a reference.
func builtIn(path string) bool {
	return strings.HasPrefix(path, "google/protobuf/") || strings.HasPrefix(path, "google/type/") ||
		strings.HasPrefix(path, "confluent/")
}
