// Package view has the sinks that keep the latest value of each key, for other programs to read:
//
//	stream.To(sums, view.Pairs[string, int]("spent"))
//
// Go programs read a view with package api/service, and others over REST or with flink-go views. They see committed
// checkpoints only, so the job must take periodic ones. docs/services.md is the guide.
//
// A name has letters, digits, underscores, dots and dashes, and belongs to one job of a cluster. The sink's UID is
// "view:" and the name, unless the program sets another. A key is a string, an integer, a boolean, a type with
// MarshalText, or a struct or array of those. Readers get a value as encoding/json writes it. That JSON stays in the
// worker's memory, whatever the state backend.
package view

import (
	"reflect"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/service"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// Latest returns the sink of a view that has the last record of each key.
func Latest[T any, K comparable](name string, key func(T) K) stream.Sink[T] {
	return Table(name, key, func(record T) (T, bool) { return record, true })
}

// Pairs returns the sink of a view that has the last result of a keyed aggregate, such as stream.Sum, for each key.
func Pairs[K comparable, V any](name string) stream.Sink[stream.Pair[K, V]] {
	return sink(&service.View{Name: name}, // No edit of the program changes this key function, so none is compared.
		func(p stream.Pair[K, V]) K { return p.Key },
		func(p stream.Pair[K, V]) (V, bool) { return p.Value, true })
}

// Table returns the sink of a view in which each record sets the value of its key, or deletes the key if value returns
// false.
func Table[T any, K comparable, V any](name string, key func(T) K, value func(T) (V, bool)) stream.Sink[T] {
	return sink(&service.View{Name: name, KeyFunction: key}, key, value)
}

func sink[T any, K comparable, V any](v *service.View, key func(T) K, value func(T) (V, bool)) stream.Sink[T] {
	v.Row = reflect.TypeFor[stream.Pair[K, V]]()
	v.Key = func(keys *servicewire.Keys, record any) (string, error) { return keys.Text(new(key(*record.(*T)))) }
	v.Fill = func(row, record any) (exists bool) {
		p := row.(*stream.Pair[K, V])
		p.Key = key(*record.(*T))
		p.Value, exists = value(*record.(*T))
		return exists
	}
	info := v.Sink()
	if key == nil || value == nil {
		info.Faults = append(info.Faults, "the function for its key or its value is nil")
	}
	return stream.DescribeSink[T](info, nil)
}
