package formats_test

import (
	"context"
	"fmt"
	"strconv"

	"github.com/flink-go/flink-go/formats"
)

// A connector such as Kafka's takes the format, and creates the decoder itself.
func ExampleOf() {
	hexadecimal := formats.Of(
		func(message []byte, n *int64) (err error) {
			*n, err = strconv.ParseInt(string(message), 16, 64)
			return err
		},
		func(dst []byte, n *int64) ([]byte, error) { return strconv.AppendInt(dst, *n, 16), nil })

	decode, err := hexadecimal.NewDecoder(context.Background(), formats.Target{})
	if err != nil {
		panic(err)
	}
	var n int64
	err = decode([]byte("ff"), &n)
	fmt.Println(n, err)
	// Output: 255 <nil>
}
