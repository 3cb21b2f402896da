package protobuf

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"text/scanner"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/flink-go/flink-go/internal/sys/fileaccess"
)

// The limits of a schema: of all its files as they are read, and of what a table's definition then holds.
const (
	maxSourceBytes = 16 << 20
	maxSchemaBytes = 1 << 20
)

type file = descriptorpb.FileDescriptorProto

func isStandard(path string) bool { return strings.HasPrefix(path, "google/protobuf/") }

// compiler turns a file and its imports into descriptors. An import may be missing unless a field needs it: many only
// declare options, which decide nothing here.
type compiler struct {
	source  func(path string) (string, error) // fails with fs.ErrNotExist for a missing import
	parsed  map[string]protocompile.SearchResult
	order   []string // each after its imports
	missing []string
}

// compile returns the files that one needs, except for the standard ones, and then that one.
func compile(path, text string, source func(string) (string, error)) (files []*file, _ error) {
	c := &compiler{source: source, parsed: map[string]protocompile.SearchResult{}}
	if err := c.add(path, text); err != nil {
		return nil, err
	}
	resolver := protocompile.ResolverFunc(func(path string) (protocompile.SearchResult, error) {
		if found, ok := c.parsed[path]; ok {
			return found, nil
		}
		return protocompile.SearchResult{}, fs.ErrNotExist
	})
	linker := protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver), MaxParallelism: 1}
	linked, err := linker.Compile(context.Background(), c.order...)
	if err != nil && c.missing != nil {
		err = fmt.Errorf("%w; these imports were not found: %s", err, strings.Join(c.missing, ", "))
	}
	if err != nil {
		return nil, err
	}
	for _, f := range linked {
		files = append(files, protodesc.ToFileDescriptorProto(f))
	}
	return files, nil
}

// add takes a file as text, or as a registry may hold it: as its descriptor in Base64.
func (c *compiler) add(path, text string) error {
	f := new(file)
	if decodeBase64(text, f) {
		f.Name, c.parsed[path] = &path, protocompile.SearchResult{Proto: f}
	} else if isTooDeep(text) {
		return fmt.Errorf("%s has more than %d levels of brackets", path, maxDepth)
	} else {
		errs := reporter.NewHandler(nil)
		tree, err := parser.Parse(path, strings.NewReader(text), errs)
		var result parser.Result
		if err == nil {
			// Registries spell out the entries of maps, which the parser's checks refuse. Linking checks the schema too.
			result, err = parser.ResultFromAST(tree, !strings.Contains(text, "map_entry"), errs)
		}
		if err != nil && strings.Contains(err.Error(), "edition") {
			err = fmt.Errorf("%w; for an edition after 2023, use a descriptor set", err)
		}
		if err != nil {
			return err
		}
		f, c.parsed[path] = result.FileDescriptorProto(), protocompile.SearchResult{ParseResult: result}
	}
	for _, imported := range f.GetDependency() {
		if _, known := c.parsed[imported]; known || isStandard(imported) || slices.Contains(c.missing, imported) {
			continue
		}
		text, err := c.source(imported)
		if errors.Is(err, fs.ErrNotExist) {
			text, err = builtInFile(imported)
		}
		if errors.Is(err, fs.ErrNotExist) {
			c.missing = append(c.missing, imported)
			continue
		}
		if err == nil {
			err = c.add(imported, text)
		}
		if err != nil {
			return err
		}
	}
	reduce(f, func(path string) bool { return !slices.Contains(c.missing, path) })
	c.order = append(c.order, path)
	return nil
}

// isTooDeep protects the stack, since the parser does not limit the nesting of options.
func isTooDeep(text string) bool {
	var s scanner.Scanner
	s.Init(strings.NewReader(text)).Error = func(*scanner.Scanner, string) {} // The parser reports mistakes.
	s.Mode &^= scanner.ScanRawStrings
	for depth := 0; depth <= maxDepth; {
		switch s.Scan() {
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth--
		case scanner.EOF:
			return false
		}
	}
	return true
}

func decodeBase64(text string, into proto.Message) bool {
	b, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	return err == nil && len(b) > 0 && proto.Unmarshal(b, into) == nil
}

// reduce removes what says nothing about the fields of messages, and the imports that do not exist.
func reduce(f *file, exists func(path string) bool) {
	imports, public := f.GetDependency(), f.GetPublicDependency()
	f.Dependency, f.PublicDependency, f.WeakDependency, f.OptionDependency = nil, nil, nil, nil
	for i, path := range imports {
		if exists(path) && slices.Contains(public, int32(i)) {
			f.PublicDependency = append(f.PublicDependency, int32(len(f.Dependency)))
		}
		if exists(path) {
			f.Dependency = append(f.Dependency, path)
		}
	}
	f.Service, f.Extension, f.SourceCodeInfo = nil, nil, nil
	removeCustomOptions(f.ProtoReflect())
}

func removeCustomOptions(m protoreflect.Message) {
	m.SetUnknown(nil)
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case fd.IsExtension():
			m.Clear(fd)
		case fd.Message() == nil:
		case !fd.IsList():
			removeCustomOptions(v.Message())
		default:
			list, kept := v.List(), 0
			for i := range list.Len() {
				o, _ := list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)
				if !slices.ContainsFunc(o.GetName(), (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension) {
					removeCustomOptions(list.Get(i).Message())
					list.Set(kept, list.Get(i))
					kept++
				}
			}
			list.Truncate(kept)
		}
		return true
	})
}

// ReadFile returns the schema of a message in a .proto file or a descriptor set, as a descriptor set in Base64. Imports
// are searched in the file's directory and in those above it.
func ReadFile(path, message string) (string, error) {
	r := fileReader{left: maxSourceBytes}
	text, err := r.read(path)
	if err != nil {
		return "", err
	}
	set := new(descriptorpb.FileDescriptorSet)
	isSource := strings.EqualFold(filepath.Ext(path), ".proto")
	if isSource || proto.Unmarshal([]byte(text), set) != nil || len(set.GetFile()) == 0 {
		set.File, err = compile(filepath.Base(path), text, func(name string) (string, error) { return r.find(path, name) })
	}
	if err != nil && !isSource {
		return "", fmt.Errorf("%s is neither a descriptor set nor a valid .proto file: %w", path, err)
	} else if err != nil {
		return "", err
	}
	s, err := link(set.GetFile())
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	md, err := s.find(message, "")
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(
		&descriptorpb.FileDescriptorSet{File: withImports(nil, md.ParentFile())})
	if base64.StdEncoding.EncodedLen(len(b)) > maxSchemaBytes {
		return "", fmt.Errorf("the schema of %s has more than %d MiB with its imports: move that message to a smaller file",
			md.FullName(), maxSchemaBytes>>20)
	}
	return base64.StdEncoding.EncodeToString(b), err
}

func withImports(files []*file, fd protoreflect.FileDescriptor) []*file {
	if isStandard(fd.Path()) || slices.ContainsFunc(files, func(f *file) bool { return f.GetName() == fd.Path() }) {
		return files
	}
	for i := range fd.Imports().Len() {
		files = withImports(files, fd.Imports().Get(i).FileDescriptor)
	}
	return append(files, protodesc.ToFileDescriptorProto(fd))
}

// fileReader reads the files of one schema.
type fileReader struct{ left int64 }

func (r *fileReader) read(path string) (string, error) {
	f, err := fileaccess.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, r.left+1))
	if r.left -= int64(len(b)); r.left < 0 {
		return "", fmt.Errorf("%s: the files of a schema may have %d MiB in all", path, maxSourceBytes>>20)
	}
	if len(b) > 1 && (b[0] == 0xff && b[1] == 0xfe || b[0] == 0xfe && b[1] == 0xff) {
		return "", fmt.Errorf("%s is in UTF-16: save it as UTF-8", path)
	}
	return string(b), err
}

// find reads an import. The search ends at a directory that SQL may not read.
func (r *fileReader) find(beside, name string) (string, error) {
	if !filepath.IsLocal(name) {
		return "", fmt.Errorf("the import %q leaves its directory: write it without .. and a leading /", name)
	}
	path, err := filepath.Abs(beside)
	for err == nil && path != filepath.Dir(path) {
		if path = filepath.Dir(path); fileaccess.Check(path) != nil {
			break
		}
		if text, err := r.read(filepath.Join(path, name)); !errors.Is(err, fs.ErrNotExist) {
			return text, err
		}
	}
	return "", errors.Join(fs.ErrNotExist, err)
}
