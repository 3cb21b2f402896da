package codec_test

import (
	"fmt"

	"github.com/flink-go/flink-go/graph/codec"
)

func ExampleRegister() {
	type Refund struct{ Cents int }
	type Event struct{ Detail any }
	codec.Register[Refund]("shop.Refund") // A program does this in an init function.

	// A job now encodes and decodes such records by itself, in this way.
	events, err := codec.For[Event]()
	if err != nil {
		panic(err)
	}
	var decoded Event
	_, err = events.Decode(events.Append(nil, &Event{Refund{200}}), &decoded)
	fmt.Printf("%+v %v\n", decoded, err)
	// Output: {Detail:{Cents:200}} <nil>
}
