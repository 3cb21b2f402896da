// Package webhook posts the committed results of a job to an HTTP server. docs/services.md is the guide.
//
//	stream.To(alerts, webhook.Post("https://example.com/hook", Alert.Customer)).UID("alerts")
package webhook

import (
	"net/http"
	"net/url"
	"reflect"

	"golang.org/x/net/http/httpguts"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// Option is a setting of Post.
type Option func(*config)

type config struct {
	url         string
	header      http.Header
	transport   http.RoundTripper // nil: each subtask has its own
	concurrency int
	faults      []string
}

// Header adds a header to each request, such as Authorization. It is not stored in checkpoints.
func Header(name, value string) Option {
	return func(c *config) {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			c.faults = append(c.faults, "header "+name+" has a line break, or another character that HTTP forbids")
		}
		c.header.Add(name, value)
	}
}

// Transport sends the requests through t, which may sign them or trust other authorities. All subtasks share it.
func Transport(t http.RoundTripper) Option { return func(c *config) { c.transport = t } }

// Concurrency sets how many requests, of different keys, a subtask has in progress. The default is 16.
func Concurrency(n int) Option { return func(c *config) { c.concurrency = n } }

// Post returns a sink that posts each record as JSON, once a committed checkpoint has it. The records of a key are
// posted one at a time and in order, also across a rescale. A request may be repeated after a failure. It then has the
// same body and the same Idempotency-Key header. The job must take periodic checkpoints.
//
// A status of 2xx is a success. A network error, 30 seconds without an answer, 408, 423, 425, 429 and 5xx are retried
// without limit, and not before their Retry-After. 400, 413, 422 and a lasting 409 refuse the record, which goes to the
// sink's error policy: see stream.StreamSink.OnError and stream.DeadLetters. Any other status, an untrusted certificate
// and 100 skipped records in a row fail the attempt, and the checkpoint keeps the records.
func Post[T any, K comparable](address string, key func(T) K, options ...Option) stream.Sink[T] {
	c := newConfig(address, reflect.TypeFor[T](), options)
	if key == nil {
		c.faults = append(c.faults, "the function for its key is nil")
	}
	selector := &operators.Key{
		Type: reflect.TypeFor[K](), Function: key, Select: func(k, record any) { *k.(*K) = key(*record.(*T)) },
	}
	add := func(*plan.Node) func(*operators.Base) operators.Operator {
		return func(b *operators.Base) operators.Operator {
			return &outbox{config: c, base: b, store: &typedStore[K, T]{base: b}}
		}
	}
	keyed := &plan.KeyedOperator{Key: selector, Add: add}
	return stream.DescribeSink[T](stream.SinkInfo{Name: "Webhook", Faults: c.faults, Operator: keyed}, nil)
}

func newConfig(address string, record reflect.Type, options []Option) *config {
	c := &config{url: address, header: http.Header{}, concurrency: 16}
	for _, set := range options {
		set(c)
	}
	// No message quotes the address, whose path is often a secret.
	if u, err := url.Parse(address); err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		c.faults = append(c.faults, "its address is no http or https URL")
	}
	if c.header.Get("Idempotency-Key") != "" {
		c.faults = append(c.faults, "the sink sets the header Idempotency-Key itself, for each record")
	}
	if c.concurrency < 1 {
		c.faults = append(c.faults, "Concurrency: want at least 1")
	}
	if _, err := servicewire.ShapeOf(record); err != nil {
		c.faults = append(c.faults, err.Error())
	}
	return c
}
