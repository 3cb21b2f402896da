package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/connector/shared/upload"
	"github.com/flink-go/flink-go/internal/sys/accesskeys"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
	"github.com/flink-go/flink-go/internal/sys/fsync"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const accessKeyID = "s3.access-key-id"

// storageCredential has the properties for the locations with a prefix.
type storageCredential struct {
	Prefix string
	Config map[string]string
}

// access has what the catalog grants for the files of one table.
type access struct {
	catalog *Catalog
	table   Name

	mu          sync.Mutex
	config      map[string]string
	credentials []storageCredential
	renew       time.Time // zero: never
	end         time.Time // when the first keys expire; zero: unknown
}

func (a *access) grant(answer *tableAnswer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.config, a.credentials, a.renew, a.end = answer.Config, answer.Credentials, time.Time{}, time.Time{}
	for _, c := range append([]storageCredential{{Config: a.config}}, a.credentials...) {
		renew := time.Now().Add(renewalMargin) // temporary keys last at least 15 minutes
		// The second name is that of Unity Catalog.
		expiry := cmp.Or(c.Config["s3.session-token-expires-at-ms"], c.Config["expires-at-ms"])
		if millis, err := strconv.ParseInt(expiry, 10, 64); err == nil {
			end := time.UnixMilli(millis)
			renew, a.end = renewalTime(end), earlier(a.end, end)
		} else if c.Config["s3.session-token"] == "" {
			continue
		}
		a.renew = earlier(a.renew, renew)
	}
}

// earlier takes a zero a for never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// postpone puts off the renewal of the keys, and reports whether they are still valid.
func (a *access) postpone() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	valid := time.Now().Before(a.end)
	if valid {
		a.renew = renewalTime(a.end)
	}
	return valid
}

// useToken gives a session the table's own token, if it has one.
func (a *access) useToken(s *session) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s.token = cmp.Or(a.config["token"], s.token)
}

// properties returns those for a location. It renews vended keys by loading the table, which all catalogs support.
func (a *access) properties(ctx context.Context, location string) (map[string]string, error) {
	a.mu.Lock()
	due := !a.renew.IsZero() && !time.Now().Before(a.renew)
	a.mu.Unlock()
	if due {
		if answer, err := a.catalog.fetch(ctx, a.table.route("?snapshots=refs")); err == nil {
			a.grant(answer)
		} else if stream.IsRefused(err) || !a.postpone() {
			return nil, failure(err, nil, "renew the storage credentials of Iceberg table %s", a.table)
		}
	}
	s, err := a.catalog.connect(ctx, nil)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var best storageCredential
	for _, c := range a.credentials {
		c.Prefix = canonical(c.Prefix)
		if strings.HasPrefix(canonical(location), c.Prefix) && len(c.Prefix) >= len(best.Prefix) {
			best = c
		}
	}
	all := map[string]string{}
	for _, layer := range []map[string]string{s.properties, a.config, best.Config} {
		if layer[accessKeyID] != "" { // a session token belongs to its keys
			delete(all, "s3.session-token")
		}
		all = merged(all, layer)
	}
	return all, nil
}

// canonical returns the same text for the spellings of a location or prefix in S3, such as those with s3a or s3n.
func canonical(location string) string {
	if scheme, rest, _ := strings.Cut(location, ":"); strings.HasPrefix(scheme, "s3") {
		return "s3" + strings.ReplaceAll(rest, "//", "/")
	}
	return location
}

// place is a location in its store. Iceberg's locations look like URLs, but their paths are not escaped.
type place struct {
	ctx   context.Context   // has the keys for the store
	store storage.DataStore // nil for a local file
	name  string
}

func (t *Table) resolve(ctx context.Context, location string) (place, error) {
	scheme, rest, isURL := strings.Cut(location, ":/")
	host := ""
	if authority, hasHost := strings.CutPrefix(rest, "/"); hasHost {
		host, rest, _ = strings.Cut(authority, "/")
	}
	switch {
	case filepath.IsAbs(location):
		return place{name: location}, permitted(location)
	case !isURL || scheme == "file" && host != "" && host != "localhost":
		return place{}, stream.Permanent(errors.New("it is neither an absolute path nor a URL of a store"))
	case scheme == "file":
		return place{name: "/" + rest}, permitted("/" + rest)
	}
	u := url.URL{Scheme: scheme, Host: host, Path: "/" + rest}
	if strings.HasPrefix(scheme, "s3") {
		properties, err := t.access.properties(ctx, location)
		if err != nil {
			return place{}, err
		}
		if u.RawQuery, err = s3Query(properties); err != nil {
			return place{}, stream.Permanent(err)
		}
		if properties[accessKeyID] != "" {
			ctx = accesskeys.With(ctx, func(ctx context.Context) (accesskeys.Keys, error) {
				p, err := t.access.properties(ctx, location)
				return accesskeys.Keys{ID: p[accessKeyID], Secret: p["s3.secret-access-key"], Token: p["s3.session-token"]}, err
			})
		} else if keys := t.catalog.roleKeys(); keys != nil {
			ctx = accesskeys.With(ctx, keys)
		} else if isTrue(properties["s3.remote-signing-enabled"]) {
			ctx = accesskeys.AsLastResort(ctx)
		}
	}
	if err := permitted(u.String()); err != nil {
		return place{}, err
	}
	store, _, err := storage.RegistryOf(ctx).OpenData(ctx, u.String())
	if core.KindOf(err) == core.Invalid {
		err = stream.Permanent(fmt.Errorf("%w; a Go program links a store with an option of job.Execute, such as "+
			`job.Storage("s3", s3.Scheme())`, err))
	}
	return place{ctx, store, rest}, err
}

// explain adds the remedy to a refusal by S3 that a catalog's signature would have prevented.
func (p place) explain(err error) error {
	if errors.Is(err, fs.ErrPermission) && accesskeys.IsLastResort(p.ctx) {
		return stream.Refused(fmt.Errorf("the catalog offers only remote signing, which is not supported: set "+
			"s3.access-key-id and s3.secret-access-key, or let the catalog vend credentials through STS; the keys of "+
			"the process gave: %w", err))
	}
	return err
}

// remoteFile explains the errors of an upload.
type remoteFile struct {
	storage.Writer
	place place
}

func (f remoteFile) Write(b []byte) (int, error) {
	n, err := f.Writer.Write(b)
	return n, f.place.explain(err)
}

func (f remoteFile) Commit() error { return f.place.explain(f.Writer.Commit()) }

func permitted(location string) error { return stream.Permanent(fileaccess.Check(location)) }

// s3Query translates Iceberg's properties into the settings of a URL of package s3.
func s3Query(properties map[string]string) (string, error) {
	query := url.Values{}
	for name, value := range map[string]string{
		"endpoint":       properties["s3.endpoint"],
		"region":         cmp.Or(properties["s3.region"], properties["client.region"], properties["rest.signing-region"]),
		"use_path_style": strings.ToLower(properties["s3.path-style-access"]),
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	switch encryption := strings.ToLower(properties["s3.sse.type"]); encryption {
	case "", "none":
	case "s3":
		query.Set("ssetype", "AES256")
	case "kms", "dsse-kms":
		query.Set("ssetype", map[string]string{"kms": "aws:kms", "dsse-kms": "aws:kms:dsse"}[encryption])
		if key := properties["s3.sse.key"]; key != "" {
			query.Set("kmskeyid", key)
		}
	default:
		return "", fmt.Errorf("s3.sse.type is %q, and only none, s3, kms and dsse-kms are supported", encryption)
	}
	return query.Encode(), nil
}

func fileFailure(action, location string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, fs.ErrPermission) {
		err = stream.Refused(err)
	}
	return fmt.Errorf("%s %s: %w", action, location, err)
}

// DataLocation returns the location for a new data or delete file.
func (t *Table) DataLocation(name string) string { return t.location("data", name) }

func (t *Table) location(kind, name string) string {
	dir := cmp.Or(t.Properties["write."+kind+".path"], strings.TrimRight(t.Location, "/")+"/"+kind)
	// A store cleans the name of a new file. Other engines would look for it under the name as it stands in a manifest.
	if scheme, rest, isURL := strings.Cut(dir, "://"); isURL && scheme != "file" {
		host, below, _ := strings.Cut(rest, "/")
		return scheme + "://" + host + "/" + path.Join(below, name)
	}
	return strings.TrimRight(dir, "/") + "/" + name
}

// CreateFile begins a file with a new name. ctx applies until it is committed or aborted.
func (t *Table) CreateFile(ctx context.Context, location string) (w storage.Writer, err error) {
	switch p, resolveErr := t.resolve(ctx, location); {
	case resolveErr != nil:
		err = resolveErr
	case p.store != nil:
		if w, err = p.store.Create(p.ctx, p.name); err == nil { //nolint:contextcheck // it is derived from ctx
			w = remoteFile{w, p}
		}
	default:
		w, err = createLocal(p.name)
	}
	return w, fileFailure("create", location, err)
}

// SpoolFile is CreateFile without the memory of an open upload: a remote file waits on local disk until its commit.
func (t *Table) SpoolFile(ctx context.Context, location string) (storage.Writer, error) {
	create := func() (storage.Writer, error) { return t.CreateFile(ctx, location) }
	if p, err := t.resolve(ctx, location); err != nil || p.store == nil {
		return create()
	}
	w, err := upload.Spool(ctx, create)
	return w, fileFailure("create", location, err)
}

// writeFile stores a file, and returns its size.
func (t *Table) writeFile(ctx context.Context, location string, content []byte) (int64, error) {
	w, err := t.CreateFile(ctx, location)
	if err != nil {
		return 0, err
	}
	if _, err = w.Write(content); err == nil {
		err = w.Commit()
	}
	return int64(len(content)), fileFailure("write", location, errors.Join(err, w.Abort()))
}

// OpenFile opens a file. ctx applies to its reads.
func (t *Table) OpenFile(ctx context.Context, location string) (r storage.Reader, err error) {
	switch p, resolveErr := t.resolve(ctx, location); {
	case resolveErr != nil:
		err = resolveErr
	case p.store != nil:
		r, err = p.store.Open(p.ctx, p.name) //nolint:contextcheck // it is derived from ctx
		err = p.explain(err)
	default:
		r, err = openLocal(p.name)
	}
	return r, fileFailure("open", location, err)
}

// ReadFile returns the content of a file.
func (t *Table) ReadFile(ctx context.Context, location string) ([]byte, error) {
	return t.readRange(ctx, location, 0, -1)
}

// readRange reads to the end of the file if length is negative.
func (t *Table) readRange(ctx context.Context, location string, offset, length int64) ([]byte, error) {
	r, err := t.OpenFile(ctx, location)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if length < 0 {
		length = r.Size() - offset
	}
	if offset < 0 || length < 0 || length > r.Size()-offset {
		return nil, fileFailure("read", location, io.ErrUnexpectedEOF)
	}
	content := make([]byte, length)
	_, err = io.ReadFull(io.NewSectionReader(r, offset, length), content)
	return content, fileFailure("read", location, err)
}

// isInS3Tables also knows a table that is reached through Glue, by the suffix that Amazon reserves for its bucket.
func (t *Table) isInS3Tables() bool {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(t.Location, "s3://"), "/")
	return strings.HasSuffix(bucket, "--table-s3") || t.catalog.config.Properties["rest.signing-name"] == "s3tables"
}

// DeleteFile deletes a file, if it exists and its storage allows that.
func (t *Table) DeleteFile(ctx context.Context, location string) error {
	if strings.HasPrefix(location, "s3") {
		properties, err := t.access.properties(ctx, location)
		if err != nil || t.isInS3Tables() || strings.EqualFold(properties["s3.delete-enabled"], "false") {
			return fileFailure("delete", location, err)
		}
	}
	p, err := t.resolve(ctx, location)
	switch {
	case err != nil:
	case p.store != nil:
		err = p.store.Delete(p.ctx, p.name) //nolint:contextcheck // it is derived from ctx
	default:
		err = os.Remove(p.name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fileFailure("delete", location, err)
}

// localFile is read or written in place: other engines must be able to read it, and nothing does before a commit.
type localFile struct {
	*os.File
	size  int64
	ended bool
}

func openLocal(name string) (storage.Reader, error) {
	f, err := fileaccess.Open(name)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &localFile{File: f, size: info.Size()}, nil
}

func createLocal(name string) (storage.Writer, error) {
	if err := makeDirs(path.Dir(name)); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666) //nolint:gosec // the umask decides
	if err != nil {
		return nil, err
	}
	return &localFile{File: f}, nil
}

// makeDirs is os.MkdirAll, but durable.
func makeDirs(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeDirs(path.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o777); err != nil && !errors.Is(err, fs.ErrExist) { //nolint:gosec // the umask decides
		return err
	}
	return fsync.Dir(path.Dir(dir))
}

func (f *localFile) Size() int64 { return f.size }

func (f *localFile) Commit() error {
	f.ended = true
	if err := errors.Join(fsync.Close(f.File), fsync.Dir(path.Dir(f.Name()))); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func (f *localFile) Abort() error {
	if f.ended {
		return nil
	}
	f.ended = true
	return errors.Join(f.Close(), os.Remove(f.Name()))
}
