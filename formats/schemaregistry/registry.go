// Package schemaregistry connects the Avro, Protobuf and JSON Schema formats to a server that speaks the Confluent
// Schema Registry protocol. A [Config] is a plain value; each decoder and encoder opens its own [Client].
package schemaregistry

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/connector/shared/schemaref"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/hedge"
)

// Config describes a schema registry and how to use it.
type Config struct {
	// URL is the address of the registry, or a comma-separated list of addresses.
	URL string
	// User selects basic authentication with the secret as the password. Without a user the secret is a bearer token.
	User string
	// SecretFile or SecretEnv names the file or the environment variable that holds the secret.
	SecretFile, SecretEnv string
	// TLS replaces the default settings for https addresses.
	TLS *tls.Config
	// Subject is the subject of written schemas. By default, SubjectStrategy derives it.
	Subject         string
	SubjectStrategy SubjectStrategy
	// LookupOnly makes encoders fail unless their schema is already registered (auto.register.schemas=false).
	LookupOnly bool
	// Normalize makes the registry ignore differences in spelling when it compares schemas (normalize.schemas).
	Normalize bool
	// UseLatest makes encoders write with the subject's latest schema at their start, and register nothing
	// (use.latest.version). SchemaID does the same with one schema (use.schema.id).
	UseLatest bool
	SchemaID  int
}

// SubjectStrategy derives the subject of a schema, like Confluent's strategy of the same name.
type SubjectStrategy int

// The strategies. With the last two, a topic can hold several record types.
const (
	TopicName       SubjectStrategy = iota // the topic followed by "-value" or "-key"
	RecordName                             // the full name of the record type
	TopicRecordName                        // the topic, "-" and that name
)

const (
	requestTimeout = 30 * time.Second
	requestTries   = 4
	// replicationDelay is how long a new schema may be unknown to a follower of the registry.
	replicationDelay = 3 * time.Second
	// unknownFor is how long an ID that stayed unknown is not asked for again.
	unknownFor = time.Second
)

// Client is an open registry, for implementers of formats. It holds no connection between requests.
type Client struct {
	config  Config
	servers *servers
	unknown *sync.Map // of IDs to unknownID; a pointer keeps Client comparable
}

// servers are the addresses of a registry, each with a client of its own.
type servers struct {
	urls     []string
	apis     []*sr.Client
	answered atomic.Int64 // the index of the one that did so last
}

type unknownID struct {
	err   error
	asked time.Time
}

// Open checks the configuration and reads the secret. It does not contact the registry.
func (c Config) Open() (*Client, error) { return c.open(c.secret) }

// OpenWithSecret is Open with a secret that the caller has read.
func (c Config) OpenWithSecret(secret string) (*Client, error) {
	return c.open(func() (string, error) { return secret, nil })
}

func (c Config) open(readSecret func() (string, error)) (*Client, error) {
	var urls []string
	for address := range strings.SplitSeq(c.URL, ",") {
		u, err := url.Parse(strings.TrimSpace(address))
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, errors.New("schema registry: URL must be a list of http:// or https:// addresses")
		}
		if u.User != nil {
			return nil, errors.New("schema registry: URL contains credentials: use User with SecretFile or SecretEnv")
		}
		urls = append(urls, strings.TrimSuffix(u.String(), "/"))
	}
	if c.SchemaID < 0 || c.SchemaID > 0 && c.UseLatest {
		return nil, errors.New("schema registry: set either UseLatest or a positive SchemaID")
	}
	secret, err := readSecret()
	if err != nil {
		return nil, fmt.Errorf("schema registry: %w", err)
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: c.TLS, DisableKeepAlives: true}
	options := []sr.ClientOpt{
		sr.UserAgent("flink-go"), sr.HTTPClient(&http.Client{Transport: transport, Timeout: requestTimeout}),
	}
	if c.User != "" {
		options = append(options, sr.BasicAuth(c.User, secret))
	} else if secret != "" {
		options = append(options, sr.BearerToken(secret))
	}
	all := &servers{urls: urls, apis: make([]*sr.Client, len(urls))}
	for i, u := range urls {
		if all.apis[i], err = sr.NewClient(append(options, sr.URLs(u))...); err != nil {
			return nil, fmt.Errorf("schema registry: %w", err)
		}
	}
	return &Client{config: c, servers: all, unknown: new(sync.Map)}, nil
}

func (c Config) secret() (string, error) {
	switch {
	case c.SecretFile != "" && c.SecretEnv != "":
		return "", errors.New("set only one of SecretFile and SecretEnv")
	case c.SecretFile != "":
		secret, err := os.ReadFile(c.SecretFile)
		return strings.TrimRight(string(secret), "\r\n"), err
	case c.SecretEnv != "" && os.Getenv(c.SecretEnv) == "":
		return "", fmt.Errorf("environment variable %s is not set: on a cluster, list it in worker.env", c.SecretEnv)
	}
	return os.Getenv(c.SecretEnv), nil
}

// Subject returns the subject under which the schema of a target is registered.
func (c *Client) Subject(target formats.Target) (string, error) { return c.subject(target, "") }

func (c *Client) subject(target formats.Target, record string) (string, error) {
	switch strategy := c.config.SubjectStrategy; {
	case c.config.Subject != "":
		return c.config.Subject, nil
	case strategy != TopicName && record == "":
		return "", errors.New("schema registry: the SubjectStrategy needs a schema with a name or title")
	case strategy == RecordName:
		return record, nil
	case target.Topic == "":
		return "", errors.New("schema registry: the connector has no topic, so Subject must be set")
	case strategy == TopicRecordName:
		return target.Topic + "-" + record, nil
	case target.Key:
		return target.Topic + "-key", nil
	}
	return target.Topic + "-value", nil
}

// WriterSchema returns the schema that an encoder must write with, and its ID. That is the one that UseLatest or
// SchemaID selects, or else the result of own, which it registers. record is the full name of the record type.
func (c *Client) WriterSchema(
	ctx context.Context, target formats.Target, record string, own func() (sr.Schema, error),
) (id int, schema sr.Schema, err error) {
	if id = c.config.SchemaID; id > 0 {
		schema, err = c.SchemaFor(ctx, target, id)
		return id, schema, err
	}
	subject, err := c.subject(target, record)
	if err != nil {
		return 0, schema, err
	}
	if c.config.UseLatest {
		found, err := c.call(ctx, fmt.Sprintf("get the latest version of subject %q", subject),
			func(ctx context.Context, api *sr.Client) (sr.SubjectSchema, error) {
				return api.SchemaByVersion(ctx, subject, -1)
			})
		return found.ID, inContextOf(subject, found.Schema), err
	}
	if schema, err = own(); err == nil {
		id, err = c.Register(ctx, subject, schema)
	}
	return id, schema, err
}

func (c *Client) comparing(ctx context.Context) context.Context {
	if c.config.Normalize {
		return sr.WithParams(ctx, sr.Normalize)
	}
	return ctx
}

// Register returns the ID of a schema under a subject, and registers it first unless LookupOnly is set.
func (c *Client) Register(ctx context.Context, subject string, schema sr.Schema) (id int, err error) {
	if c.config.LookupOnly {
		found, err := c.Lookup(ctx, subject, schema)
		return found.ID, err
	}
	found, err := c.call(ctx, fmt.Sprintf("register a schema under subject %q", subject),
		func(ctx context.Context, api *sr.Client) (sr.SubjectSchema, error) {
			id, err := api.RegisterSchema(c.comparing(ctx), subject, schema, -1, -1)
			// Apicurio refuses those who lose the race to create a subject, as parallel subtasks do. The second answer
			// is about the schema itself.
			if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.StatusCode == http.StatusConflict {
				id, err = api.RegisterSchema(c.comparing(ctx), subject, schema, -1, -1)
			}
			return sr.SubjectSchema{ID: id}, err
		})
	return found.ID, err
}

// Lookup returns the version of a subject that has this schema.
func (c *Client) Lookup(ctx context.Context, subject string, schema sr.Schema) (found sr.SubjectSchema, err error) {
	found, err = c.call(ctx, fmt.Sprintf("look up the schema under subject %q", subject),
		func(ctx context.Context, api *sr.Client) (sr.SubjectSchema, error) {
			found, err := api.LookupSchema(c.comparing(ctx), subject, schema)
			if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.ErrorCode == subjectNotFound {
				response.ErrorCode = schemaNotFound // Apicurio says so also if the subject has other schemas
			}
			return found, err
		})
	if errors.Is(err, errNoSchema) {
		err = fmt.Errorf("%w; if it is registered in another spelling, set Normalize, UseLatest or SchemaID", err)
	}
	return found, err
}

// Schema returns the schema with an ID. The error wraps formats.ErrUnavailable unless the ID is unknown.
func (c *Client) Schema(ctx context.Context, id int) (schema sr.Schema, err error) {
	return c.SchemaFor(ctx, formats.Target{}, id)
}

// SchemaFor is like Schema for an ID in a message of target. IDs are unique only within a context of the registry, which
// the target's subject selects.
func (c *Client) SchemaFor(ctx context.Context, target formats.Target, id int) (sr.Schema, error) {
	deadline := time.Now().Add(replicationDelay)
	if last, ok := c.unknown.Load(id); ok {
		if last := last.(unknownID); time.Since(last.asked) < unknownFor {
			return sr.Schema{}, last.err
		}
		deadline = time.Time{}
	}
	subject, _ := c.Subject(target) // without one, the registry searches the default context
	for backoff := retry.NewBackoff(100*time.Millisecond, time.Second); ; {
		schema, err := c.schemaIn(ctx, subject, id)
		if errors.Is(err, errNoSchema) && subject != "" && !strings.HasPrefix(subject, ":.") {
			schema, err = c.schemaIn(ctx, "", id) // the producer may name its subjects in another way
		}
		if !errors.Is(err, errNoSchema) {
			return schema, err
		}
		if time.Now().After(deadline) {
			c.unknown.Store(id, unknownID{err, time.Now()})
			return schema, err
		}
		if err := backoff.Wait(ctx); err != nil {
			return schema, fmt.Errorf("%w: get schema %d: %w", formats.ErrUnavailable, id, err)
		}
	}
}

func (c *Client) schemaIn(ctx context.Context, subject string, id int) (sr.Schema, error) {
	found, err := c.call(ctx, fmt.Sprintf("get schema %d", id),
		func(ctx context.Context, api *sr.Client) (sr.SubjectSchema, error) {
			schema, err := api.SchemaByID(sr.WithParams(ctx, sr.Subject(subject)), id)
			return sr.SubjectSchema{Schema: schema}, err
		})
	if errors.Is(err, errNoSchema) {
		return sr.Schema{}, err
	}
	if err == nil && found.Schema.Schema == "" {
		err = fmt.Errorf("schema registry %s: its answer for ID %d has no schema: check the URL", c.config.URL, id)
	}
	return inContextOf(subject, found.Schema), schemaref.Unavailable(err)
}

// inContextOf makes the references of a subject's schema name their context.
func inContextOf(subject string, schema sr.Schema) sr.Schema {
	for i, ref := range schema.References {
		schema.References[i].Subject = schemaref.Subject(subject, ref.Subject)
	}
	return schema
}

// Referenced returns the schema that another one refers to. The error wraps formats.ErrUnavailable.
func (c *Client) Referenced(ctx context.Context, ref sr.SchemaReference) (sr.Schema, error) {
	found, err := c.call(ctx, fmt.Sprintf("get version %d of subject %q", ref.Version, ref.Subject),
		func(ctx context.Context, api *sr.Client) (sr.SubjectSchema, error) {
			return api.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
		})
	return inContextOf(ref.Subject, found.Schema), schemaref.Unavailable(err)
}

// These are error codes of the registry. A bare 404 may come from a proxy or a wrong path.
const (
	subjectNotFound = 40401
	schemaNotFound  = 40403
)

var errNoSchema = errors.New("no such schema")

// request may reach several servers. That does no harm, since registering a schema again returns the same ID.
type request func(context.Context, *sr.Client) (sr.SubjectSchema, error)

// ask returns the first answer of any server, which may be a refusal.
func (s *servers) ask(ctx context.Context, r request) (sr.SubjectSchema, error) {
	answers, from := make([]sr.SubjectSchema, len(s.apis)), int(s.answered.Load())
	i, err := hedge.First(ctx, s.urls, from, hedge.Soon(), func(ctx context.Context, i int) (err error) {
		answers[i], err = r(ctx, s.apis[i])
		response, ok := errors.AsType[*sr.ResponseError](err)
		if ok && response.StatusCode < http.StatusInternalServerError {
			return hedge.Final(err)
		}
		return err
	})
	if i < 0 {
		return sr.SubjectSchema{}, err
	}
	s.answered.Store(int64(i))
	return answers[i], err
}

// call repeats a request after network and server errors.
func (c *Client) call(ctx context.Context, action string, r request) (sr.SubjectSchema, error) {
	backoff := retry.NewBackoff(100*time.Millisecond, time.Second)
	for try := 1; ; try++ {
		found, err := c.servers.ask(ctx, r)
		if err == nil {
			return found, nil
		}
		transient := true
		if response, ok := errors.AsType[*sr.ResponseError](err); ok {
			status := response.StatusCode
			err = fmt.Errorf("status %d: %.300s", status, response.Error())
			if response.ErrorCode == schemaNotFound {
				return found, fmt.Errorf("schema registry %s: %s: %w: %w", c.config.URL, action, errNoSchema, err)
			}
			if status == http.StatusConflict || status == http.StatusUnprocessableEntity {
				return found, fmt.Errorf("schema registry %s: %s: %w", c.config.URL, action, err)
			}
			transient = status >= http.StatusInternalServerError || status == http.StatusTooManyRequests
		}
		if !transient || try == requestTries || backoff.Wait(ctx) != nil {
			return found, fmt.Errorf("%w: schema registry %s: %s: %w", formats.ErrUnavailable, c.config.URL, action, err)
		}
	}
}

// SplitHeader returns the schema ID at the start of a message and the rest of the message.
func SplitHeader(message []byte) (id int, rest []byte, err error) {
	if id, rest, err = new(sr.ConfluentHeader).DecodeID(message); err != nil {
		return 0, nil, errors.New("the message does not start with a schema registry header (a zero byte and an ID)")
	}
	return id, rest, nil
}
