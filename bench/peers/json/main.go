//go:build unix

// Command json measures the CPU time of flink-go's JSON format beside other Go libraries. Every result must equal that
// of encoding/json. It is a module of its own, so that flink-go does not depend on those libraries.
package main

import (
	"bytes"
	standard "encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"slices"
	"syscall"

	"github.com/bytedance/sonic"
	"github.com/bytedance/sonic/encoder"
	goccy "github.com/goccy/go-json"

	"github.com/flink-go/flink-go/formats/json"
)

const records, passes, rounds = 5000, 8, 5

type library struct {
	name   string
	decode func(data []byte, v any) error
	encode func(reused []byte, v any) ([]byte, error)
}

func libraries() []library {
	var out bytes.Buffer
	var buffer []byte
	streamed := func(encode func(any) error) func([]byte, any) ([]byte, error) {
		return func(_ []byte, v any) ([]byte, error) {
			out.Reset()
			err := encode(v)
			return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
		}
	}
	unescaped := goccy.NewEncoder(&out)
	unescaped.SetEscapeHTML(false)
	return []library{
		{"flink-go", new(json.Decoder).Decode, json.NewEncoder().Append},
		// These are sonic's fastest settings, with which it does not check that text is UTF-8.
		{"sonic", sonic.ConfigFastest.Unmarshal, func(_ []byte, v any) ([]byte, error) {
			buffer = buffer[:0]
			err := encoder.EncodeInto(&buffer, v, 0)
			return buffer, err
		}},
		{"goccy/go-json", goccy.Unmarshal, streamed(unescaped.Encode)},
		{"encoding/json", standard.Unmarshal, streamed(standard.NewEncoder(&out).Encode)},
	}
}

func main() {
	if sonic.APIKind != sonic.UseSonicJSON {
		fmt.Println("sonic does not support this Go release or processor, and calls encoding/json")
	}
	fmt.Printf("%-8s %-14s %14s %14s\n", "record", "library", "decode, CPU ns", "encode, CPU ns")
	if err := errors.Join(compare(newClick), compare(newOrder), compare(newPost)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// compare lets the libraries take turns, and prints the median of each.
func compare[T any](generate func(*rand.Rand) T) (err error) {
	values, texts, random := make([]T, records), make([][]byte, records), rand.New(rand.NewPCG(1, 2))
	for i := range values {
		values[i] = generate(random)
		if texts[i], err = standard.Marshal(values[i]); err != nil {
			return err
		}
	}
	all, decoding, encoding := libraries(), map[string][]int64{}, map[string][]int64{}
	for turn, l := range slices.Repeat(all, rounds) {
		var value, zero T
		var text []byte
		decode := func(i int) { value = zero; err = l.decode(texts[i], &value) }
		encode := func(i int) { text, err = l.encode(text[:0], &values[i]) }
		for i := 0; i < records && turn < len(all); i++ {
			decode(i)
			if err == nil {
				encode(i)
			}
			if err != nil || !reflect.DeepEqual(value, values[i]) || !bytes.Equal(text, texts[i]) {
				return errors.Join(fmt.Errorf("%s: got %+v and %s, want %s", l.name, value, text, texts[i]), err)
			}
		}
		decoding[l.name] = append(decoding[l.name], measure(decode))
		encoding[l.name] = append(encoding[l.name], measure(encode))
	}
	for _, l := range all {
		slices.Sort(decoding[l.name])
		slices.Sort(encoding[l.name])
		fmt.Printf("%-8s %-14s %14d %14d\n", reflect.TypeFor[T]().Name(), l.name,
			decoding[l.name][rounds/2], encoding[l.name][rounds/2])
	}
	return err
}

// measure returns the CPU nanoseconds of one call, including garbage collection.
func measure(call func(record int)) int64 {
	now := func() int64 {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // It fails only for wrong arguments.
		return u.Utime.Nano() + u.Stime.Nano()
	}
	runtime.GC()
	start := now()
	for i := range records * passes {
		call(i % records)
	}
	return (now() - start) / (records * passes)
}
