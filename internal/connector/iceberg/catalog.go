package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	ice "github.com/apache/iceberg-go"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/sys/sqlerr"
)

// Name identifies a table in its catalog.
type Name struct {
	Namespace []string `json:"namespace"`
	Table     string   `json:"name"`
}

// ParseName splits a name at its dots.
func ParseName(text string) (Name, error) {
	parts := strings.Split(text, ".")
	if len(parts) < 2 || slices.Contains(parts, "") {
		return Name{}, fmt.Errorf("%q is not the name of an Iceberg table: write namespace.table", text)
	}
	return Name{parts[:len(parts)-1], parts[len(parts)-1]}, nil
}

func (n Name) String() string { return strings.Join(n.Namespace, ".") + "." + n.Table }

// escape keeps a name one element of a path. Java's servers would take a plus for a space.
func escape(name string) string {
	if strings.Trim(name, ".") == "" {
		return strings.ReplaceAll(name, ".", "%2E")
	}
	return strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
}

func (s *session) namespace(levels []string) string {
	escaped := make([]string, len(levels))
	for i, level := range levels {
		escaped[i] = escape(level)
	}
	return strings.Join(escaped, cmp.Or(s.properties["namespace-separator"], "%1F"))
}

func fixedRoute(path string) route { return func(*session) string { return path } }

func namespaceRoute(namespace []string, rest string) route {
	return func(s *session) string { return "namespaces/" + s.namespace(namespace) + rest }
}

func (n Name) route(rest string) route {
	return namespaceRoute(n.Namespace, "/tables/"+escape(n.Table)+rest)
}

// failure describes the error of a request. conflict is what the status 409 means for it, if anything.
func failure(err, conflict error, action string, args ...any) error {
	action = fmt.Sprintf(action, args...)
	switch status := statusOf(err); {
	case err == nil:
		return nil
	case status == http.StatusNotFound:
		return fmt.Errorf("%s: %w (%w)", action, ErrNotFound, err)
	case status == http.StatusConflict && conflict != nil:
		return fmt.Errorf("%s: %w (%w)", action, conflict, err)
	}
	return fmt.Errorf("%s: %w", action, err)
}

type listing struct {
	Namespaces  [][]string
	Identifiers []Name
	Next        string `json:"next-page-token"`
}

// list joins the pages of a listing. The route ends where a parameter can follow.
func (c *Catalog) list(ctx context.Context, of route) (all listing, err error) {
	for seen := map[string]bool{}; ; seen[all.Next] = true {
		var page listing
		to := func(s *session) string { return of(s) + "pageToken=" + escape(all.Next) }
		if err := c.call(ctx, http.MethodGet, to, nil, &page); err != nil {
			return all, err
		}
		if seen[page.Next] {
			return all, errors.New("the catalog repeats a page")
		}
		all = listing{append(all.Namespaces, page.Namespaces...), append(all.Identifiers, page.Identifiers...), page.Next}
		if all.Next == "" {
			return all, nil
		}
	}
}

// Namespaces returns the full names of the namespaces directly below parent, which may be empty.
func (c *Catalog) Namespaces(ctx context.Context, parent []string) ([][]string, error) {
	all, err := c.list(ctx, func(s *session) string {
		if len(parent) == 0 {
			return "namespaces?"
		}
		return "namespaces?parent=" + s.namespace(parent) + "&"
	})
	return all.Namespaces, failure(err, nil, "list the Iceberg namespaces")
}

// Namespace returns the properties of a namespace.
func (c *Catalog) Namespace(ctx context.Context, namespace []string) (map[string]string, error) {
	var answer struct{ Properties map[string]string }
	err := c.call(ctx, http.MethodGet, namespaceRoute(namespace, ""), nil, &answer)
	return answer.Properties, failure(err, nil, "load Iceberg namespace %s", strings.Join(namespace, "."))
}

// CreateNamespace creates a namespace.
func (c *Catalog) CreateNamespace(ctx context.Context, namespace []string, properties map[string]string) error {
	request := object{"namespace": namespace, "properties": merged(properties)}
	err := c.call(ctx, http.MethodPost, fixedRoute("namespaces"), request, nil)
	return failure(err, ErrExists, "create Iceberg namespace %s", strings.Join(namespace, "."))
}

// DropNamespace drops an empty namespace.
func (c *Catalog) DropNamespace(ctx context.Context, namespace []string) error {
	err := c.call(ctx, http.MethodDelete, namespaceRoute(namespace, ""), nil, nil)
	return failure(err, nil, "drop Iceberg namespace %s", strings.Join(namespace, "."))
}

// Tables returns the names of the tables in a namespace.
func (c *Catalog) Tables(ctx context.Context, namespace []string) (names []string, err error) {
	all, err := c.list(ctx, namespaceRoute(namespace, "/tables?"))
	for _, name := range all.Identifiers {
		names = append(names, name.Table)
	}
	return names, failure(err, nil, "list the tables of Iceberg namespace %s", strings.Join(namespace, "."))
}

// object is a part of a request.
type object = map[string]any

// tableAnswer is the answer to loading, creating and changing a table.
type tableAnswer struct {
	Metadata    json.RawMessage
	Config      map[string]string
	Credentials []storageCredential `json:"storage-credentials"`
}

func (a *tableAnswer) hasMetadata() bool { return len(a.Metadata) > 0 && string(a.Metadata) != "null" }

// fetch loads a table with keys to its files, unless the catalog has none to give. Polaris then refuses the request.
func (c *Catalog) fetch(ctx context.Context, to route) (*tableAnswer, error) {
	answer, asked := new(tableAnswer), false
	err := c.callAs(ctx, func(s *session) {
		asked = s.properties[accessKeyID] == "" && !c.vendsNoKeys.Load()
		s.asksKeys = asked
	}, http.MethodGet, to, nil, answer)
	if asked && statusOf(err) == http.StatusBadRequest {
		err = c.call(ctx, http.MethodGet, to, nil, answer)
		c.vendsNoKeys.Store(err == nil)
	}
	return answer, err
}

// Load returns the current version of a table.
func (c *Catalog) Load(ctx context.Context, name Name) (*Table, error) {
	answer, err := c.fetch(ctx, name.route(""))
	if err != nil {
		return nil, failure(err, nil, "load Iceberg table %s", name)
	}
	return c.newTable(name, answer)
}

// Definition describes a new table.
type Definition struct {
	Schema     *ice.Schema
	Spec       *ice.PartitionSpec // nil: unpartitioned
	Location   string             // empty: below the property base-location, or where the catalog chooses
	Properties map[string]string
}

// Create creates a table. The catalog numbers its fields anew.
func (c *Catalog) Create(ctx context.Context, name Name, d Definition) (*Table, error) {
	request := object{"name": name.Table, "schema": d.Schema, "properties": merged(d.Properties)}
	if d.Spec != nil {
		request["partition-spec"] = d.Spec
	}
	create := func(location string) error {
		if location != "" {
			request["location"] = location
		}
		return c.call(ctx, http.MethodPost, namespaceRoute(name.Namespace, "/tables"), request, nil)
	}
	location := cmp.Or(d.Location, below(below(c.config.Properties["base-location"], name.Namespace...), name.Table))
	err := create(location)
	// Glue chooses no location, although a database may have one.
	if location == "" && statusOf(err) == http.StatusBadRequest && mentions(err, "location") {
		switch properties, loadErr := c.Namespace(ctx, name.Namespace); {
		case loadErr != nil:
			return nil, fmt.Errorf("find a location for Iceberg table %s: %w", name, loadErr)
		case properties["location"] != "":
			err = create(below(properties["location"], name.Table))
		default:
			err = stream.Permanent(fmt.Errorf("%w; set the catalog's base-location, such as s3://bucket/lake", err))
		}
	}
	if err != nil {
		return nil, failure(err, ErrExists, "create Iceberg table %s", name)
	}
	return c.Load(ctx, name) // Only that may ask for keys, since a refusal would come after the table is created.
}

// CreateOrLoad creates a table and its namespace, or loads the table that another client creates at the same time.
// The loser of that race can get a server error before the winner's table is visible, so it tries again.
func (c *Catalog) CreateOrLoad(ctx context.Context, name Name, d Definition) (table *Table, err error) {
	err = withRetries(ctx, func() error {
		var namespaceErr error
		if _, err := c.Namespace(ctx, name.Namespace); errors.Is(err, ErrNotFound) {
			namespaceErr = c.CreateNamespace(ctx, name.Namespace, nil)
		}
		var createErr, loadErr error
		if table, createErr = c.Create(ctx, name, d); createErr == nil {
			return nil
		}
		switch table, loadErr = c.Load(ctx, name); {
		case loadErr == nil:
			return nil
		case errors.Is(createErr, ErrNotFound):
			return cmp.Or(namespaceErr, createErr)
		}
		return createErr
	})
	return table, err
}

func mentions(err error, word string) bool {
	return strings.Contains(strings.ToLower(err.Error()), word)
}

// below returns a location below another, or "" if that is empty.
func below(location string, names ...string) string {
	for i := 0; i < len(names) && location != ""; i++ {
		location = strings.TrimRight(location, "/") + "/" + escape(names[i])
	}
	return location
}

// Drop drops a table. With purge, the catalog also deletes its files.
func (c *Catalog) Drop(ctx context.Context, name Name, purge bool) error {
	err := c.call(ctx, http.MethodDelete, name.route(fmt.Sprint("?purgeRequested=", purge)), nil, nil)
	// Polaris and Glue refuse a purge, and S3 Tables demands one.
	if s := statusOf(err); (s == http.StatusBadRequest || s == http.StatusForbidden) && mentions(err, "purge") {
		err = fmt.Errorf("%w; set the catalog's option 'drop.purge' = '%t'", err, !purge)
	}
	return failure(err, nil, "drop Iceberg table %s", name)
}

// Rename renames a table.
func (c *Catalog) Rename(ctx context.Context, from, to Name) error {
	err := c.call(ctx, http.MethodPost, fixedRoute("tables/rename"), object{"source": from, "destination": to}, nil)
	return failure(err, ErrExists, "rename Iceberg table %s to %s", from, to)
}

// Table is one version of a table.
type Table struct {
	Name Name
	Metadata

	// All versions share these.
	catalog   *Catalog
	access    *access
	manifests *manifestCache
	deletes   *deleteCache
}

func (c *Catalog) newTable(name Name, answer *tableAnswer) (*Table, error) {
	first := Table{
		Name: name, catalog: c, access: &access{catalog: c, table: name},
		manifests: new(manifestCache), deletes: new(deleteCache),
	}
	first.access.grant(answer)
	return first.next(answer)
}

// next returns the version in an answer of the catalog.
func (t *Table) next(answer *tableAnswer) (*Table, error) {
	next := *t
	var err error
	switch next.Metadata, err = parseMetadata(answer.Metadata); {
	case !answer.hasMetadata():
		err = errors.New("the catalog's answer has no metadata: check that it is an Iceberg table")
	case err != nil:
	case strings.EqualFold(answer.Config["scan-planning-mode"], "server"):
		err = sqlerr.Unsupported("its catalog allows only scans that it plans itself, which is not supported")
	case t.UUID != "" && next.UUID != t.UUID:
		err = errors.New("it was dropped and created again while it was in use")
	}
	if err != nil {
		return nil, t.refusal("%w", err)
	}
	return &next, nil
}

// refusal returns an error about the table that no restart cures.
func (t *Table) refusal(format string, args ...any) error {
	return stream.Permanent(fmt.Errorf("table %s: %w", t.Name, fmt.Errorf(format, args...)))
}

// Reload returns the current version.
func (t *Table) Reload(ctx context.Context) (*Table, error) {
	answer, err := t.catalog.fetch(ctx, t.Name.route(""))
	if err != nil {
		return nil, failure(err, nil, "load Iceberg table %s", t.Name)
	}
	next, err := t.next(answer)
	if err == nil {
		t.access.grant(answer)
	}
	return next, err
}

// update asks the catalog once to apply updates, provided that the requirements hold.
func (t *Table) update(ctx context.Context, requirements, updates []object) (*Table, error) {
	requirements = append(requirements, object{"type": "assert-table-uuid", "uuid": t.UUID})
	var answer tableAnswer
	request := object{"identifier": t.Name, "requirements": requirements, "updates": updates}
	err := t.catalog.callAs(ctx, t.access.useToken, http.MethodPost, t.Name.route(""), request, &answer)
	switch status := statusOf(err); {
	case err == nil && answer.hasMetadata():
		return t.next(&answer)
	case err == nil:
		err = fmt.Errorf("%w: its answer has no metadata", ErrUnknownOutcome)
	case errors.As(err, new(unsentError)):
	case status == 0, status >= http.StatusInternalServerError, status == http.StatusRequestTimeout:
		err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	case status == http.StatusTooManyRequests:
		err = fmt.Errorf("%w: %w", ErrConflict, err)
	}
	return nil, failure(err, ErrConflict, "commit to Iceberg table %s", t.Name)
}

// SetProperties sets and removes properties of the table. A format-version among them upgrades its format.
func (t *Table) SetProperties(ctx context.Context, set map[string]string, remove []string) (*Table, error) {
	const formatKey = "format-version"
	set = merged(set)
	updates := []object{{"action": "set-properties", "updates": set}}
	if version, ok := set[formatKey]; ok {
		updates = append(updates, object{"action": "upgrade-format-version", formatKey: json.Number(version)})
		delete(set, formatKey)
	}
	if len(remove) > 0 {
		updates = append(updates, object{"action": "remove-properties", "removals": remove})
	}
	return t.update(ctx, nil, updates)
}
