package web

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"os"
	"path"
	"strings"
	"time"
	"unicode"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/submission"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// javaMagic begins every Java serialization stream, and so every plan of a Java client.
const javaMagic = "\xac\xed\x00\x05"

var (
	errJavaPlan = errors.New("this is a serialized Java plan (StreamGraph or JobGraph): flink-go runs programs written in Go; submit one with flink-go run")
	errNotParts = errors.New("expected multipart/form-data with a boundary")
)

// upload is a received multipart body. JSON parts are in memory, and other parts in temporary files in dir.
type upload struct {
	dir   string
	json  map[string][]byte // by file name, or by field name for the request
	files []uploaded
}

type uploaded struct {
	name string // the client's file name, used only as a label and never as a path
	path string
	key  core.BlobKey
	size int64
}

func (u *upload) close() error { return os.RemoveAll(u.dir) }

// receive reads a multipart body, within the limits on parts and concurrent uploads. The caller must close the upload.
func (s *Server) receive(ctx context.Context, q *query) (*upload, error) {
	kind, params, err := mime.ParseMediaType(q.req.Header.Get("Content-Type"))
	if err != nil || kind != "multipart/form-data" || params["boundary"] == "" {
		return nil, invalid("%v, got content type %q", errNotParts, show(q.req.Header.Get("Content-Type")))
	}
	if err := s.admitUpload(ctx); err != nil {
		return nil, err
	}
	defer func() { <-s.uploads }()
	dir, err := os.MkdirTemp(s.tmp, "")
	if err != nil {
		return nil, core.E("receive upload", core.Internal, "", err)
	}
	u := &upload{dir: dir, json: map[string][]byte{}}
	// mime/multipart moves 4 KiB at a time, so buffering its input and output saves thousands of system calls.
	body := bufio.NewReaderSize(q.req.Body, copyBuffer)
	if err := u.receive(multipart.NewReader(body, params["boundary"])); err != nil {
		return nil, errors.Join(err, u.close())
	}
	return u, nil
}

// admitUpload acquires the upload semaphore. A free permit wins over a canceled context, because the context also ends
// when a client half-closes its connection after sending.
func (s *Server) admitUpload(ctx context.Context) error {
	select {
	case s.uploads <- struct{}{}:
		return nil
	default:
	}
	select {
	case s.uploads <- struct{}{}:
		return nil
	case <-time.After(uploadTimeout):
		return status(http.StatusServiceUnavailable,
			"%d uploads are in progress, which is the limit: try again later", cap(s.uploads))
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (u *upload) receive(r *multipart.Reader) error {
	for n := 0; ; n++ {
		p, err := r.NextRawPart()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return partError(err)
		}
		if n == maxParts {
			return invalid("more than %d parts", maxParts)
		}
		if err := u.part(p, n); err != nil {
			return err
		}
	}
}

// partError converts an error from reading a multipart body into a 4xx error.
func partError(err error) error {
	if isTooLarge(err) {
		return bodyError(err)
	}
	return invalid("the multipart body is truncated or malformed: %v", err)
}

func (u *upload) part(p *multipart.Part, n int) error {
	name := label(p.FileName())
	// Detect a Java plan by its content, because the file name is not reliable.
	head := make([]byte, len(javaMagic))
	k, err := io.ReadFull(p, head)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return partError(err)
	}
	content := io.MultiReader(bytes.NewReader(head[:k]), p)
	if string(head[:k]) == javaMagic {
		return core.E("submit job", core.Invalid, name, errJavaPlan)
	}
	kind, _, _ := mime.ParseMediaType(p.Header.Get("Content-Type"))
	if p.FileName() == "" || kind == "application/json" || strings.HasSuffix(name, ".json") {
		b, err := io.ReadAll(io.LimitReader(content, maxJSON+1))
		if err != nil {
			return partError(err)
		}
		if len(b) > maxJSON {
			return status(http.StatusRequestEntityTooLarge, "part %q is larger than %d bytes", show(p.FormName()), maxJSON)
		}
		if p.FileName() == "" {
			name = label(p.FormName())
		}
		u.json[name] = b
		return nil
	}
	f, err := os.OpenFile(path.Join(u.dir, fmt.Sprint(n)), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return core.E("receive upload", core.Internal, name, err)
	}
	h := sha256.New()
	// A write error is the server's fault, and a read error the client's.
	disk := &diskWriter{w: io.MultiWriter(f, h)}
	buffered := bufio.NewWriterSize(disk, copyBuffer)
	size, err := io.Copy(buffered, content)
	err = errors.Join(err, buffered.Flush(), f.Close())
	switch {
	case disk.failed:
		return core.E("receive upload", core.Internal, name, err)
	case err != nil:
		return partError(err)
	}
	file := uploaded{name: name, path: f.Name(), size: size}
	h.Sum(file.key[:0])
	u.files = append(u.files, file)
	return nil
}

const copyBuffer = 256 << 10

type diskWriter struct {
	w      io.Writer
	failed bool
}

func (d *diskWriter) Write(b []byte) (int, error) {
	n, err := d.w.Write(b)
	d.failed = d.failed || err != nil
	return n, err
}

// label turns a client's file name into a safe display name: the last path element, with unprintable characters
// replaced.
func label(name string) string {
	name = path.Base(strings.ReplaceAll(name, "\\", "/"))
	name = strings.Map(func(r rune) rune {
		if r == unicode.ReplacementChar || !unicode.IsPrint(r) {
			return '_'
		}
		return r
	}, name)
	if name == "." || name == "/" || name == ".." || name == "" {
		name = "program"
	}
	if len(name) > 128 {
		name = strings.ToValidUTF8(name[len(name)-128:], "")
	}
	return name
}

// submit is POST /jobs.
func (s *Server) submit(ctx context.Context, q *query) (any, error) {
	g, err := s.receiveJob(ctx, q)
	if err != nil {
		return nil, err
	}
	warnings, err := s.submitGraph(ctx, q, g)
	if err != nil {
		return nil, err
	}
	return answer{http.StatusAccepted, struct {
		rest.Submitted
		Warnings []string `json:"warnings,omitempty"`
	}{rest.Submitted{JobURL: "/jobs/" + g.ID.String()}, warnings}}, nil
}

// receiveJob reads a multipart body whose part "request" names the files: our JobGraph, and the program unless the
// blob store has it. Everything is checked before the program is stored.
func (s *Server) receiveJob(ctx context.Context, q *query) (*graph.JobGraph, error) {
	u, err := s.receive(ctx, q)
	if err != nil {
		return nil, err
	}
	defer s.discard(u)
	g, err := u.graph()
	if err != nil {
		return nil, err
	}
	if err := s.checkGraph(g); err != nil {
		return nil, err
	}
	if len(u.files) > 1 {
		return nil, invalid("%d programs in one submission, expected one", len(u.files))
	}
	if g.Program.Blob.IsZero() {
		return nil, invalid("job graph: program.blob is missing: it names the program that runs the job by its SHA-256")
	}
	if len(u.files) == 1 {
		if f := u.files[0]; f.key != g.Program.Blob {
			return nil, invalid("the program has SHA-256 %s, the job graph wants %s", f.key, g.Program.Blob)
		}
		if err := s.storeProgram(ctx, &u.files[0]); err != nil {
			return nil, err
		}
	} else if !s.hasProgram(ctx, g.Program.Blob) {
		return nil, status(http.StatusNotFound, "the JobManager has no program %s: send it with the job graph", g.Program.Blob)
	}
	return g, nil
}

// openProgram fetches a program first if it is not stored here: a new leader takes over a job before it has its program.
func (s *Server) openProgram(ctx context.Context, program core.BlobKey) (*os.File, error) {
	if s.cfg.Uploads != nil && !s.cfg.Blobs.Has(program) {
		if err := s.cfg.Uploads.Need(ctx, program); err != nil {
			return nil, err
		}
	}
	return s.cfg.Blobs.Open(program)
}

// hasProgram reports whether a program is stored here or can be fetched from another JobManager. An earlier leader may
// have told the client not to send it.
func (s *Server) hasProgram(ctx context.Context, program core.BlobKey) bool {
	return s.cfg.Blobs.Has(program) || s.cfg.Uploads != nil && s.cfg.Uploads.Need(ctx, program) == nil
}

func (s *Server) discard(u *upload) {
	if err := u.close(); err != nil {
		s.log.Warn("upload was not removed", "dir", u.dir, "error", err)
	}
}

func (u *upload) graph() (*graph.JobGraph, error) {
	head, ok := u.json[rest.PartRequest]
	if !ok {
		return nil, invalid("the part %q is missing", rest.PartRequest)
	}
	var req rest.SubmitRequest
	if err := decodeJSON("part request", head, &req); err != nil {
		return nil, err
	}
	name := req.PlanFile
	if name == "" {
		name = req.GraphFile
	}
	if name == "" {
		return nil, invalid("part request: executionPlanFileName is missing")
	}
	b, ok := u.json[label(name)]
	if !ok || label(name) == rest.PartRequest {
		return nil, invalid("ExecutionPlan file %s could not be found on the server.", show(name))
	}
	g, err := submission.Decode(b)
	if err != nil {
		return nil, invalid("job graph: %v", err)
	}
	return g, nil
}

// checkGraph rejects a graph that cannot run or names forbidden locations. It is called before anything is stored.
func (s *Server) checkGraph(g *graph.JobGraph) error {
	if s.cfg.Check != nil {
		if err := s.cfg.Check(g); err != nil {
			return core.E("check job graph", core.Invalid, g.ID.String(), err)
		}
	}
	if len(g.Fallbacks) > 0 {
		return invalid("The job graph has fallbacks, which are for embedded jobs only.")
	}
	if g.Restore.Path != "" {
		if err := s.checkLocation("job graph: restore.path", g.Restore.Path); err != nil {
			return err
		}
	}
	for field, dir := range map[string]string{"directory": g.Config.Checkpointing.Directory, "savepointDir": g.Config.Checkpointing.SavepointDir} {
		if dir == "" {
			continue
		}
		if !strings.Contains(dir, ":/") && !path.IsAbs(dir) && g.Program.Dir != "" {
			dir = path.Join(g.Program.Dir, dir) // relative to the client's working directory
		}
		if err := s.checkLocation("job graph: config.checkpointing."+field, dir); err != nil {
			return err
		}
	}
	return nil
}

// storeProgram checks a program and puts it into the blob store.
func (s *Server) storeProgram(ctx context.Context, f *uploaded) error {
	in, err := os.Open(f.path)
	if err != nil {
		return core.E("store program", core.Internal, f.name, err)
	}
	defer in.Close()
	if err := checkBinary(in, f.size); err != nil {
		return core.E("store program", core.Invalid, f.name, err)
	}
	if s.cfg.Blobs.Has(f.key) {
		return nil
	}
	return s.cfg.Blobs.Adopt(ctx, f.path, f.key)
}

// submitGraph returns the warnings that it has added to those of the graph.
func (s *Server) submitGraph(ctx context.Context, q *query, g *graph.JobGraph) ([]string, error) {
	g, err := s.plannedForRestore(ctx, g)
	if err != nil {
		return nil, err
	}
	warnings := append(s.restoreWarnings(ctx, g), s.inputWarnings(g)...)
	for _, w := range warnings {
		s.log.Warn("submission has a warning", "job", g.ID, "warning", w)
	}
	g.Warnings = append(g.Warnings, warnings...)
	b, err := json.Marshal(g)
	if err != nil {
		return nil, core.E("submit job", core.Internal, g.ID.String(), err)
	}
	if _, err := s.cfg.Dispatcher.SubmitJob(ctx, &pb.SubmitJobRequest{JobGraph: b}); err != nil {
		return nil, err
	}
	s.log.Info("job submitted by REST", "job", g.ID, "name", show(g.Name), "from", show(q.req.RemoteAddr))
	return warnings, nil
}

// blob reports whether the JobManager has a program, so that a client need not send it.
func (s *Server) blob(_ context.Context, q *query) (any, error) {
	key, err := core.ParseBlobKey(q.params["key"])
	if err != nil {
		return nil, invalid("Cannot resolve path parameter (key): %v", err)
	}
	if !s.cfg.Blobs.Has(key) {
		return nil, status(http.StatusNotFound, "no program %s", key)
	}
	f, err := s.cfg.Blobs.Open(key)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, core.E("look for program", core.Internal, key.String(), err)
	}
	return rest.BlobInfo{Key: key, Size: info.Size()}, nil
}

// submitOff returns 404 if web.submit.enable is false, as Flink does for all routes of uploaded programs.
func (s *Server) submitOff(q *query) error {
	if conf.WebSubmitEnable.Get(s.cfg.Conf) {
		return nil
	}
	return status(http.StatusNotFound, "Not found: %s (%s is false)", show(q.req.URL.Path), conf.WebSubmitEnable.Key)
}
