package jsonschema_test

import (
	"context"
	"fmt"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/jsonschema"
	"github.com/flink-go/flink-go/formats/schemaregistry"
)

// This needs a schema registry. A connector such as Kafka's takes the format, and creates the encoder itself.
func ExampleConfluent() {
	type Order struct{ ID int }
	registry := schemaregistry.Config{URL: "http://localhost:8085"}
	format := jsonschema.Confluent[Order](registry, `{"type": "object", "properties": {"ID": {"type": "integer"}}}`)

	encode, err := format.NewEncoder(context.Background(), formats.Target{Topic: "orders"})
	if err != nil {
		panic(err)
	}
	fmt.Println(encode(nil, &Order{ID: 7}))
}
