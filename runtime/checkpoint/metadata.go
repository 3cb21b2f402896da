package checkpoint

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/statefile"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"google.golang.org/protobuf/proto"
)

// MetadataName is the file whose presence makes a folder a checkpoint.
const MetadataName = "_metadata"

// MetadataVersion is the format version that is written, and the newest that can be read.
const MetadataVersion = 1

// The file is a header (magic, version u32, length of the body u64, CRC-32C of these 20 bytes), the body, and the CRC-32C
// of the body; integers are little-endian.
const (
	metadataMagic  = "flgometa"
	metadataHeader = 24
	maxMetadata    = 256 << 20
)

// Metadata is a complete checkpoint or savepoint.
type Metadata struct {
	*pb.CheckpointMetadata
	URL  string              // of the folder
	Refs *storage.References // resolves the file references in the metadata
}

// Source returns the state in the checkpoint.
func (m *Metadata) Source() *statefile.Source {
	return statefile.NewSource(m.CheckpointMetadata, m.Refs)
}

// Write validates the metadata as Read does, writes it to folder and returns when it is durable. A completed checkpoint
// is never overwritten: if the folder has different metadata, the error is AlreadyExists. Identical metadata counts as
// success, because it comes from an earlier attempt whose reply was lost.
func Write(ctx context.Context, folder *storage.Folder, m *pb.CheckpointMetadata) error {
	fail := func(kind core.Kind, err error) error {
		return core.E("write metadata", kind, folder.FileURL(MetadataName), err)
	}
	if err := check(m); err != nil {
		return fail(core.Internal, err)
	}
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return fail(core.Internal, err)
	}
	if len(body) > maxMetadata {
		return fail(core.TooLarge, fmt.Errorf("%d bytes, at most %d", len(body), maxMetadata))
	}
	file := make([]byte, 0, metadataHeader+len(body)+4)
	file = append(file, metadataMagic...)
	file = binary.LittleEndian.AppendUint32(file, MetadataVersion)
	file = binary.LittleEndian.AppendUint64(file, uint64(len(body)))
	file = binary.LittleEndian.AppendUint32(file, storage.Checksum(0, file))
	file = append(file, body...)
	file = binary.LittleEndian.AppendUint32(file, storage.Checksum(0, body))
	err = folder.Put(ctx, MetadataName, file)
	if core.KindOf(err) == core.AlreadyExists {
		if there, unread := readAll(ctx, folder, MetadataName, int64(len(file))); unread == nil && bytes.Equal(there, file) {
			return nil
		}
	}
	return err
}

// Read reads the metadata of a checkpoint. location is the URL or path of its folder or of its _metadata file. Read
// validates operators, subtasks, key groups and file references without opening state files. A reference must point
// into the checkpoint's folder, the sibling folder "shared", or one of roots. The error is NotFound if there is no
// completed checkpoint.
func Read(ctx context.Context, r *storage.Registry, location string, roots ...string) (*Metadata, error) {
	parent, name, err := r.Split(location)
	if err == nil && name == MetadataName {
		location = parent
	}
	refs, err := r.NewReferences(ctx, location, roots...)
	if err != nil {
		return nil, err
	}
	folder := refs.Folder()
	m := &Metadata{URL: folder.URL(), Refs: refs}
	file, err := readAll(ctx, folder, MetadataName, maxMetadata+metadataHeader+4)
	if err != nil {
		return nil, missing(ctx, folder, err)
	}
	if m.CheckpointMetadata, err = decode(file); err == nil {
		err = m.checkReferences(ctx)
	}
	if err != nil {
		return nil, core.E("read metadata", core.Invalid, folder.FileURL(MetadataName), err)
	}
	return m, nil
}

func readAll(ctx context.Context, folder *storage.Folder, name string, limit int64) (b []byte, err error) {
	in, err := folder.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	if in.Size() > limit {
		return nil, core.E("read", core.Invalid, folder.FileURL(name), fmt.Errorf("%d bytes, at most %d", in.Size(), limit))
	}
	b = make([]byte, in.Size())
	if n, err := in.ReadAt(b, 0); err != nil && (n < len(b) || !errors.Is(err, io.EOF)) {
		return nil, core.E("read", core.Unavailable, folder.FileURL(name), fmt.Errorf("offset %d: %w", n, err))
	}
	return b, nil
}

// missing turns the failure to read a metadata file into an error that explains what is at the location.
func missing(ctx context.Context, folder *storage.Folder, err error) error {
	fail := func(format string, args ...any) error {
		return core.E("read checkpoint", core.NotFound, folder.URL(), fmt.Errorf(format, args...))
	}
	if errors.Is(err, syscall.ENOTDIR) {
		return fail("it is a file; wanted the folder of a checkpoint, or the file %s in it", MetadataName)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	entries, listErr := folder.List(ctx)
	switch {
	case errors.Is(listErr, fs.ErrNotExist):
		return fail("there is no such folder")
	case listErr != nil:
		return errors.Join(err, listErr)
	case len(entries) == 0:
		return fail("the folder is empty, or not there")
	}
	var inside []string
	for _, e := range entries {
		if e.Dir && (strings.HasPrefix(e.Name, "chk-") || strings.HasPrefix(e.Name, "savepoint-")) {
			inside = append(inside, e.Name)
		}
	}
	if len(inside) > 0 {
		const show = 5
		more := ""
		if len(inside) > show {
			more = fmt.Sprintf(" and %d others", len(inside)-show)
		}
		return fail("it is no checkpoint; name one of those in it: %s%s", strings.Join(inside[:min(show, len(inside))], ", "), more)
	}
	return fail("it has no file %s: the checkpoint was never complete, or this is no checkpoint", MetadataName)
}

// decode reads and checks a metadata file.
func decode(b []byte) (*pb.CheckpointMetadata, error) {
	if len(b) < metadataHeader || string(b[:8]) != metadataMagic {
		return nil, fmt.Errorf("offset 0: not metadata of a checkpoint (%d bytes)", len(b))
	}
	if storage.Checksum(0, b[:20]) != binary.LittleEndian.Uint32(b[20:]) {
		return nil, errors.New("offset 20: the checksum of the header does not match")
	}
	// The version is checked first, because a newer release may have changed the rest of the format.
	if v := binary.LittleEndian.Uint32(b[8:]); v == 0 || v > MetadataVersion {
		return nil, fmt.Errorf("offset 8: format version %d; this release reads versions up to %d", v, MetadataVersion)
	}
	rest := b[metadataHeader:]
	if n := binary.LittleEndian.Uint64(b[12:]); n > maxMetadata || int64(n)+4 != int64(len(rest)) {
		return nil, fmt.Errorf("offset 12: a body of %d bytes in a file of %d", n, len(b))
	}
	body, sum := rest[:len(rest)-4], binary.LittleEndian.Uint32(rest[len(rest)-4:])
	if storage.Checksum(0, body) != sum {
		return nil, fmt.Errorf("offset %d: the checksum of the body does not match", metadataHeader)
	}
	m := &pb.CheckpointMetadata{}
	if err := proto.Unmarshal(body, m); err != nil {
		return nil, fmt.Errorf("offset %d: %w", metadataHeader, err)
	}
	return m, check(m)
}

// check returns an error if the metadata is inconsistent.
func check(m *pb.CheckpointMetadata) error {
	if m.GetCheckpoint() <= 0 {
		return fmt.Errorf("checkpoint %d; they are numbered from 1", m.GetCheckpoint())
	}
	if n := len(m.GetJobId()); n != 0 && n != 16 {
		return fmt.Errorf("a job id of %d bytes", n)
	}
	owner := map[core.OperatorID]string{} // vertex of each operator
	files := map[string]string{}
	for _, v := range m.GetVertices() {
		if err := checkVertex(v, owner, files); err != nil {
			return fmt.Errorf("vertex %q: %w", v.GetName(), err)
		}
	}
	coordinators := map[core.OperatorID]bool{}
	for _, c := range m.GetCoordinators() {
		id, err := core.OperatorIDFromBytes(c.GetOperator())
		if err != nil {
			return fmt.Errorf("coordinator: %w", err)
		}
		if coordinators[id] {
			return fmt.Errorf("operator %s has two coordinators", id)
		}
		coordinators[id] = true
	}
	return nil
}

func checkVertex(v *pb.VertexSnapshot, owner map[core.OperatorID]string, files map[string]string) error {
	parallelism, maxParallelism := int(v.GetParallelism()), int(v.GetMaxParallelism())
	if parallelism < 1 || parallelism > maxParallelism || maxParallelism > core.UpperMaxParallelism {
		return fmt.Errorf("parallelism %d of at most %d", parallelism, maxParallelism)
	}
	if len(v.GetSubtasks()) != parallelism {
		return fmt.Errorf("%d subtasks, parallelism %d", len(v.GetSubtasks()), parallelism)
	}
	own := map[core.OperatorID]bool{}
	for _, o := range v.GetOperators() {
		id, err := core.OperatorIDFromBytes(o.GetId())
		if err != nil {
			return err
		}
		if other, ok := owner[id]; ok {
			return fmt.Errorf("operator %s (uid %q) is in vertex %q, too", id, o.GetUid(), other)
		}
		owner[id], own[id] = v.GetName(), true
	}
	for i, t := range v.GetSubtasks() {
		if int(t.GetSubtask()) != i {
			return fmt.Errorf("subtask %d is in place %d", t.GetSubtask(), i)
		}
		if err := checkTask(t, own, core.KeyGroupsOf(i, maxParallelism, parallelism)); err != nil {
			return fmt.Errorf("subtask %d: %w", i, err)
		}
		path := t.GetFile().GetPath()
		if path == "" {
			continue
		}
		where := fmt.Sprintf("subtask %d of vertex %q", i, v.GetName())
		if other, ok := files[path]; ok {
			return fmt.Errorf("subtask %d: its file %q is that of %s, too", i, path, other)
		}
		files[path] = where
	}
	return nil
}

// kinds lists the section kinds of package graph/snapshot.
var kinds = [...]string{"keyed", "split", "union", "same", "raw", "channel", "disk"}

func checkTask(t *pb.TaskSnapshot, operators map[core.OperatorID]bool, groups core.KeyGroupRange) error {
	if t.GetFinished() && (len(t.GetSections()) > 0 || t.GetFile() != nil || len(t.GetShared()) > 0) {
		return errors.New("it had finished, but has state")
	}
	for i, s := range t.GetSections() {
		id, err := core.OperatorIDFromBytes(s.GetOperator())
		if err != nil {
			return fmt.Errorf("section %d: %w", i, err)
		}
		switch {
		case !operators[id]:
			return fmt.Errorf("section %d is of operator %s, which is not in this vertex", i, id)
		case !slices.Contains(kinds[:], s.GetKind()):
			return fmt.Errorf("section %d: kind %q is not one of %s", i, s.GetKind(), strings.Join(kinds[:], ", "))
		case s.GetKind() == "keyed" && (int(s.GetFromGroup()) != groups.From || int(s.GetToGroup()) != groups.To):
			return fmt.Errorf("section %d: key groups %d to %d, where the subtask owns %d to %d", i, s.GetFromGroup(), s.GetToGroup(), groups.From, groups.To)
		}
	}
	for _, f := range append(slices.Clone(t.GetShared()), t.GetFile()) {
		if f == nil {
			continue
		}
		if f.GetLength() < 0 || (f.GetPath() == "") != (f.GetInline() != nil) || f.GetInline() != nil && int64(len(f.GetInline())) != f.GetLength() {
			return fmt.Errorf("a file (%q) of %d bytes, %d of them inline", f.GetPath(), f.GetLength(), len(f.GetInline()))
		}
	}
	return nil
}

// checkReferences returns an error if the metadata refers to a file outside the allowed folders.
func (m *Metadata) checkReferences(ctx context.Context) error {
	for _, v := range m.GetVertices() {
		for i, t := range v.GetSubtasks() {
			for _, f := range append(slices.Clone(t.GetShared()), t.GetFile()) {
				if f.GetPath() == "" {
					continue
				}
				if _, _, err := m.Refs.Resolve(ctx, f.GetPath()); err != nil {
					return fmt.Errorf("vertex %q, subtask %d: %w", v.GetName(), i, err)
				}
			}
		}
	}
	return nil
}

// Remove deletes a complete or partial checkpoint. The metadata goes first, so that the remains are never mistaken for
// a checkpoint; then the state files and the folder. Shared files and files of other programs are kept. Remove is
// idempotent, and a missing folder is not an error.
func Remove(ctx context.Context, folder *storage.Folder) error {
	if err := folder.Delete(ctx, MetadataName); err != nil {
		return err
	}
	entries, err := folder.List(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	foreign := false
	var errs []error
	for _, e := range entries {
		if e.Dir || !statefile.IsName(e.Name) && e.Name != FinalName && e.Name != fallbackName {
			foreign = true
			continue
		}
		errs = append(errs, folder.Delete(ctx, e.Name))
	}
	if err := errors.Join(errs...); err != nil || foreign {
		return err
	}
	return folder.Remove(ctx)
}
