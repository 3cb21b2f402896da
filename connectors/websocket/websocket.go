// Package websocket reads a feed from a WebSocket server. A feed cannot replay: what it sends while the job is down or
// disconnected is lost, and is reported as a gap. docs/services.md is the guide.
//
//	trades := stream.From(env, websocket.Source("wss://example.com/feed", json.Format[Trade]()))
package websocket

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats"
)

// Option is a setting of Source.
type Option func(*config)

type config struct {
	url, host string
	header    http.Header
	tls       *tls.Config
	subscribe []string
	heartbeat *string
	every     time.Duration
	silence   time.Duration             // 0: any
	ignore    func(message []byte) bool // may be nil
}

// Header adds a header to the handshake, such as Authorization.
func Header(name, value string) Option { return func(c *config) { c.header.Add(name, value) } }

// TLS replaces the settings for wss addresses, by which the authorities of the system are trusted.
func TLS(settings *tls.Config) Option { return func(c *config) { c.tls = settings } }

// Subscribe sends text messages at the beginning of each connection.
func Subscribe(messages ...string) Option {
	return func(c *config) { c.subscribe = append(c.subscribe, messages...) }
}

// Heartbeat sends a text message periodically, for feeds that demand one. The pings of the protocol need no option.
func Heartbeat(every time.Duration, message string) Option {
	return func(c *config) { c.every, c.heartbeat = every, &message }
}

// MaxSilence connects again after so long without a message. Without it, only a minute without a pong does that.
func MaxSilence(d time.Duration) Option { return func(c *config) { c.silence = d } }

// Ignore passes over the messages for which f returns true, such as the answers to Subscribe and Heartbeat. They
// count as silence for MaxSilence.
func Ignore(f func(message []byte) bool) Option { return func(c *config) { c.ignore = f } }

// Source reads one record from each message, in one subtask. A message that exceeds 16 MiB, or that the format cannot
// decode, goes to the source's error policy. It connects again whenever the connection ends. The attempt fails if the
// certificate is not trusted, if the server refuses the handshake with a status that is not temporary, or if it closes
// five new connections in a row with a code that blames the client.
func Source[T any](address string, format formats.Format[T], options ...Option) stream.Source[T] {
	c, faults := newConfig(address, options)
	if format == nil {
		faults = append(faults, "its format is nil")
	}
	open := func(ctx *stream.RuntimeContext) (stream.Reader[T], error) {
		decode, err := format.NewDecoder(ctx.Context(), formats.Target{})
		if err != nil {
			return nil, err
		}
		return &reader[T]{startFeed(c, ctx), decode}, nil
	}
	return stream.Source[T]{
		Name: "WebSocket " + c.host, Parallelism: 1, Faults: faults, NoEventTime: true, FreshRecords: true,
		Unrepeatable: "a feed sends each message once", Open: open,
	}
}

func newConfig(address string, options []Option) (c *config, faults []string) {
	c = &config{url: address, header: http.Header{}}
	for _, set := range options {
		set(c)
	}
	if u, err := url.Parse(address); err != nil || u.Host == "" || u.User != nil || u.Scheme != "ws" && u.Scheme != "wss" {
		faults = append(faults, "its address must be a ws or wss URL without a user")
	} else {
		c.host = u.Host // The rest may be a secret.
	}
	for name, values := range c.header {
		switch name {
		case "Upgrade", "Connection", "Sec-Websocket-Key", "Sec-Websocket-Version", "Sec-Websocket-Extensions":
			faults = append(faults, "header "+name+" belongs to the protocol: leave it out")
		}
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(strings.Join(values, "")) {
			faults = append(faults, "header "+name+" has a line break, or another character that HTTP forbids")
		}
	}
	if c.tls != nil {
		c.tls = c.tls.Clone()
		c.tls.NextProtos = nil // Settings that net/http has used offer HTTP/2, which the handshake does not speak.
	}
	if c.silence < 0 || c.heartbeat != nil && c.every <= 0 {
		faults = append(faults, "the times of Heartbeat and MaxSilence must be positive")
	}
	return c, faults
}

type reader[T any] struct {
	*feed
	decode formats.Decoder[T]
}

func (r *reader[T]) Next(v *T) (int64, stream.Status, error) {
	message, status, err := r.next()
	if status != stream.Record || err != nil {
		return 0, status, err
	}
	if len(message) > maxMessage {
		err = fmt.Errorf("a message of %s exceeds the limit of %d MiB", r.host, maxMessage>>20)
		return stream.NoTimestamp, stream.Record, &stream.BadRecord{Raw: bytes.Clone(message[:excerptBytes]), Err: err}
	}
	if err = r.decode(message, v); err != nil && !errors.Is(err, formats.ErrUnavailable) {
		err = &stream.BadRecord{Raw: message, Err: err}
	}
	return stream.NoTimestamp, stream.Record, err
}
