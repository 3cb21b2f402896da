package web

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/change"
)

// maxJars limits how many uploaded programs are kept.
const maxJars = 128

// jars stores uploaded programs. A program's ID is its SHA-256, an underscore and the client's file name, so repeating
// an upload changes nothing.
type jars interface {
	list(ctx context.Context) ([]jar, error)
	// add stores an upload. It returns the path to report to the client, which ends with the ID.
	add(ctx context.Context, f *uploaded) (string, error)
	// open opens a program for execution. done closes it.
	open(ctx context.Context, of jar) (f *os.File, done func(), err error)
	remove(ctx context.Context, id string) error
	close() error
}

// jarStore keeps uploaded programs as files of one directory.
type jarStore struct {
	root  *os.Root
	dir   string
	limit int
	mu    sync.Mutex // makes the quota check and the addition atomic
}

func openJars(dir string, limit int) (*jarStore, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	return &jarStore{root: root, dir: dir, limit: limit}, nil
}

func (j *jarStore) close() error { return j.root.Close() }

// jarID returns the ID of an upload. It replaces special characters in the name, so that the ID needs no escaping.
func jarID(f *uploaded) string {
	name := strings.Map(func(r rune) rune {
		if r < 0x80 && (r == '.' || r == '-' || r == '_' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z') {
			return r
		}
		return '_'
	}, f.name)
	return f.key.String() + "_" + name
}

// parseJarID splits an ID from jarID into its hash and name.
func parseJarID(id string) (key core.BlobKey, name string, err error) {
	hash, name, ok := strings.Cut(id, "_")
	if !ok || name == "" || strings.ContainsAny(id, "/\\\x00") || len(id) > 255 {
		return key, "", fmt.Errorf("%q is not the id of an uploaded program", show(id))
	}
	if key, err = core.ParseBlobKey(hash); err != nil || hex.EncodeToString(key[:]) != hash {
		return key, "", fmt.Errorf("%q is not the id of an uploaded program", show(id))
	}
	return key, name, nil
}

type jar struct {
	id       string
	name     string
	key      core.BlobKey
	uploaded int64
}

func (j *jarStore) list(context.Context) ([]jar, error) {
	entries, err := fs.ReadDir(j.root.FS(), ".")
	if err != nil {
		return nil, core.E("list programs", core.Internal, j.dir, err)
	}
	all := []jar{}
	for _, e := range entries {
		key, name, err := parseJarID(e.Name())
		if err != nil {
			continue // not an uploaded program
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			all = append(all, jar{e.Name(), name, key, info.ModTime().UnixMilli()})
		}
	}
	return all, nil
}

func (j *jarStore) add(ctx context.Context, f *uploaded) (string, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	all, err := j.list(ctx)
	if err != nil {
		return "", err
	}
	id := jarID(f)
	if len(all) >= j.limit && !slices.ContainsFunc(all, func(x jar) bool { return x.id == id }) {
		return "", core.E("store program", core.Conflict, id, fmt.Errorf("%d programs are stored, which is the limit: delete some", len(all)))
	}
	// web.upload.dir may be on another file system, so copy the file to a temporary name there and rename it.
	part := "." + id + ".part"
	if err := j.copy(f.path, part); err != nil {
		return "", core.E("store program", core.Internal, id, errors.Join(err, j.root.RemoveAll(part)))
	}
	if err := j.root.Rename(part, id); err != nil {
		return "", core.E("store program", core.Internal, id, err)
	}
	return path.Join(j.dir, id), nil
}

func (j *jarStore) copy(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := j.root.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o500)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}

func (j *jarStore) open(_ context.Context, of jar) (*os.File, func(), error) {
	f, err := j.root.Open(of.id)
	if err != nil {
		return nil, nil, noJar(of.id)
	}
	return f, func() { _ = f.Close() }, nil // it was only read
}

func noJar(id string) error { return invalid("Jar file %s does not exist", show(id)) }

func (j *jarStore) remove(_ context.Context, id string) error {
	if err := j.root.Remove(id); err != nil {
		return invalid("File %s does not exist in %s.", show(id), j.dir)
	}
	return nil
}

func (s *Server) listJars(ctx context.Context, q *query) (any, error) {
	if err := s.submitOff(q); err != nil {
		return nil, err
	}
	all, err := s.jars.list(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b jar) int { return cmp.Or(cmp.Compare(b.uploaded, a.uploaded), cmp.Compare(a.id, b.id)) })
	out := rest.Jars{Address: q.url(""), Files: []rest.Jar{}}
	for _, j := range all {
		// A Go program has no entry classes, but the dashboard needs at least one.
		out.Files = append(out.Files, rest.Jar{ID: j.id, Name: j.name, Uploaded: j.uploaded, Entry: []rest.JarEntry{{Name: strings.TrimSuffix(j.name, ".jar")}}})
	}
	return out, nil
}

func (s *Server) uploadJar(ctx context.Context, q *query) (any, error) {
	if err := s.submitOff(q); err != nil {
		return nil, err
	}
	u, err := s.receive(ctx, q)
	if err != nil {
		return nil, err
	}
	defer s.discard(u)
	if len(u.files) != 1 {
		return nil, invalid("Exactly 1 file must be sent, received %d.", len(u.files))
	}
	f := &u.files[0]
	in, err := os.Open(f.path)
	if err != nil {
		return nil, core.E("store program", core.Internal, f.name, err)
	}
	err = checkBinary(in, f.size)
	if err := errors.Join(err, in.Close()); err != nil {
		return nil, core.E("upload program", core.Invalid, f.name, err)
	}
	file, err := s.jars.add(ctx, f)
	if err != nil {
		return nil, err
	}
	s.log.Info("program uploaded", "id", path.Base(file), "bytes", f.size, "from", show(q.req.RemoteAddr))
	return rest.JarUpload{FileName: file, Status: "success"}, nil
}

func (s *Server) deleteJar(ctx context.Context, q *query) (any, error) {
	if err := s.submitOff(q); err != nil {
		return nil, err
	}
	id := q.params["jarid"]
	if _, _, err := parseJarID(id); err != nil {
		return nil, invalid("%v", err)
	}
	return struct{}{}, s.jars.remove(ctx, id)
}

// jarRun parses the options for running a program. A value in the body overrides the query parameter.
func (s *Server) jarRun(q *query) (rest.JarRun, error) {
	var run rest.JarRun
	if err := q.body(&run); err != nil {
		return run, err
	}
	if run.Args == nil {
		run.Args = q.list("programArg")
	}
	if run.Args == nil {
		text := cmp.Or(run.ArgsText, q.values.Get("program-args"))
		args, err := splitArgs(text)
		if err != nil {
			return run, invalid("programArgs: %v", err)
		}
		run.Args = args
	}
	if run.Parallelism == 0 {
		n, err := q.queryInt("parallelism", -1, 0)
		if err != nil {
			return run, err
		}
		run.Parallelism = rest.Count(n)
	}
	if err := s.jarRestore(q, &run); err != nil {
		return run, err
	}
	if n := int(run.Parallelism); n < -1 || n > core.UpperMaxParallelism {
		return run, invalid("parallelism: got %d, expected a number from 1 to %d", n, core.UpperMaxParallelism)
	}
	size := 0
	for _, a := range run.Args {
		size += len(a) + 1
		if strings.ContainsRune(a, 0) {
			return run, invalid("programArgsList: an argument contains a NUL, which cannot be passed to a program")
		}
	}
	if size > maxArgs {
		return run, invalid("programArgsList: %d bytes of arguments, at most %d can be given to a program", size, maxArgs)
	}
	return run, nil
}

// jarRestore parses and checks the options for restoring from a savepoint.
func (s *Server) jarRestore(q *query, run *rest.JarRun) error {
	run.SavepointPath = cmp.Or(run.SavepointPath, q.values.Get("savepointPath"))
	if run.AllowNonRestored == nil {
		if text := q.values.Get("allowNonRestoredState"); text != "" {
			b, err := strconv.ParseBool(text)
			if err != nil {
				return invalid("Cannot resolve query parameter (allowNonRestoredState) from value %q: expected true or false", show(text))
			}
			run.AllowNonRestored = &b
		}
	}
	run.ClaimMode = strings.ToUpper(cmp.Or(run.ClaimMode, run.RestoreMode))
	switch run.ClaimMode {
	case "", "NO_CLAIM", "CLAIM":
	default:
		return invalid("claimMode: got %q, expected NO_CLAIM or CLAIM", show(run.ClaimMode))
	}
	if run.SavepointPath == "" {
		return nil
	}
	return s.checkLocation("savepointPath", run.SavepointPath)
}

// restoreOf returns the restore options for a program. The request overrides the program's settings.
func (s *Server) restoreOf(run *rest.JarRun, settings graph.Restore) (graph.Restore, error) {
	r := settings
	if run.SavepointPath != "" {
		r.Path = run.SavepointPath
	}
	if run.AllowNonRestored != nil {
		r.AllowNonRestored = *run.AllowNonRestored
	}
	if r.Path == "" { // Even a job without state may take fields away from subscribers.
		return graph.Restore{AllowNonRestored: r.AllowNonRestored}, nil
	}
	if run.ClaimMode != "" {
		r.Claim = run.ClaimMode == "CLAIM"
	}
	return r, s.checkLocation(conf.ExecutionStateRecoveryPath.Key, r.Path)
}

// maxArgs limits the total size of a program's arguments. It is Linux's limit for a single argument.
const maxArgs = 128 << 10

// compile runs an uploaded program to obtain its JobGraph.
func (s *Server) compile(ctx context.Context, q *query) (*graph.JobGraph, jar, error) {
	if err := s.submitOff(q); err != nil {
		return nil, jar{}, err
	}
	run, err := s.jarRun(q)
	if err != nil {
		return nil, jar{}, err
	}
	j := jar{id: q.params["jarid"]}
	if j.key, j.name, err = parseJarID(j.id); err != nil {
		return nil, jar{}, invalid("%v", err)
	}
	settings := map[string]string{}
	maps.Copy(settings, run.Settings)
	if run.Parallelism > 0 {
		settings[conf.ParallelismDefault.Key] = fmt.Sprint(run.Parallelism)
	}
	if run.SavepointPath != "" { // the program takes its max parallelism from the savepoint
		settings[conf.ExecutionStateRecoveryPath.Key] = run.SavepointPath
	}
	open := func(ctx context.Context) (*os.File, func(), error) { return s.jars.open(ctx, j) }
	g, err := s.planner.Plan(ctx, open, graph.Program{Name: j.name, Args: run.Args, Settings: settings})
	if err != nil {
		return nil, jar{}, err
	}
	if run.JobID != nil {
		g.ID = *run.JobID
	}
	if g.Restore, err = s.restoreOf(&run, g.Restore); err != nil {
		return nil, jar{}, err
	}
	maps.DeleteFunc(settings, isRestoreSetting)
	copyInherited(settings, g)
	g.Program = graph.Program{Blob: j.key, Name: j.name, Args: run.Args, Settings: settings}
	return g, j, s.checkGraph(g)
}

// copyInherited adds the settings that a program has taken from its savepoint while it was planned.
func copyInherited(settings map[string]string, g *graph.JobGraph) {
	for _, key := range change.InheritedSettings {
		if inherited, ok := g.Program.Settings[key]; ok {
			settings[key] = inherited
		}
	}
}

func isRestoreSetting(key, _ string) bool {
	return strings.HasPrefix(key, "execution.state-recovery.") || strings.HasPrefix(key, "execution.savepoint")
}

func (s *Server) planJar(ctx context.Context, q *query) (any, error) {
	if q.req.Method == http.MethodGet { // planning runs the program, so this GET has side effects
		if err := sameSite(q.req); err != nil {
			return nil, err
		}
	}
	g, _, err := s.compile(ctx, q)
	if err != nil {
		return nil, err
	}
	return rest.JobPlan{Plan: planView(g.ID, g.Name, g)}, nil
}

func (s *Server) runJar(ctx context.Context, q *query) (any, error) {
	g, j, err := s.compile(ctx, q)
	if err != nil {
		return nil, err
	}
	if err := s.storeJar(ctx, j); err != nil {
		return nil, err
	}
	planned := slices.Clip(g.Warnings)
	warnings, err := s.submitGraph(ctx, q, g)
	if err != nil {
		if core.KindOf(err) == core.AlreadyExists {
			return nil, status(http.StatusBadRequest, "%s", err.Error())
		}
		return nil, err
	}
	return struct {
		rest.JarRunResult
		Warnings []string `json:"warnings,omitempty"`
	}{rest.JarRunResult{JobID: g.ID}, append(planned, warnings...)}, nil
}

// storeJar copies an uploaded program into the blob store, from which jobs are deployed.
func (s *Server) storeJar(ctx context.Context, j jar) error {
	if s.cfg.Blobs.Has(j.key) {
		return nil
	}
	f, done, err := s.jars.open(ctx, j)
	if err != nil {
		return err
	}
	defer done()
	info, err := f.Stat()
	if err != nil {
		return core.E("run program", core.Internal, j.id, err)
	}
	key, _, err := s.cfg.Blobs.Put(ctx, f, info.Size())
	if err == nil && key != j.key {
		err = core.E("run program", core.Internal, j.id, fmt.Errorf("its SHA-256 is %s: the stored file was changed", key))
	}
	return err
}

// splitArgs splits s into arguments at white space, except inside quotes.
func splitArgs(s string) ([]string, error) {
	var (
		args  []string
		arg   strings.Builder
		in    bool // inside an argument
		quote rune
	)
	for _, r := range s {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			arg.WriteRune(r)
		case r == '\'' || r == '"':
			quote, in = r, true
		case r == ' ' || r == '\t' || r == '\n':
			if in {
				args = append(args, arg.String())
				arg.Reset()
				in = false
			}
		default:
			arg.WriteRune(r)
			in = true
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("a quote %c is not closed", quote)
	}
	if in {
		args = append(args, arg.String())
	}
	return args, nil
}
