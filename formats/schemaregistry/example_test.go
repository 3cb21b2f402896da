package schemaregistry_test

import (
	"fmt"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
)

// A job passes the Config to a format, such as avro.Confluent. This shows the subject that the format would use.
func ExampleConfig() {
	client, err := schemaregistry.Config{URL: "http://localhost:8085"}.Open()
	if err != nil {
		panic(err)
	}
	fmt.Println(client.Subject(formats.Target{Topic: "orders"}))
	// Output: orders-value <nil>
}
