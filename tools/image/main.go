// Command image writes the flink-go container image as an archive for docker load, crane push or ctr images import.
// It needs no container runtime and no base image: the image holds the static flink-go binary, CA certificates, time
// zones and, for application mode, any programs given as arguments.
package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"debug/elf"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

const (
	entryPoint  = "usr/local/bin/flink-go"
	programsDir = "opt/flink-go/usrlib"
	user        = "9999" // as in Flink's image
)

type options struct {
	tag, out, binary string
	roots, zones     string
	programs         []string
}

func main() {
	var o options
	flag.StringVar(&o.tag, "tag", "", "name and tag of the image")
	flag.StringVar(&o.out, "o", "", "archive to write")
	flag.StringVar(&o.binary, "binary", "", "flink-go, built for Linux with CGO_ENABLED=0")
	flag.StringVar(&o.roots, "ca-certificates", systemRoots(), "PEM bundle of trusted CAs")
	flag.StringVar(&o.zones, "zoneinfo", "", "time zones: lib/time/zoneinfo.zip of a Go installation")
	flag.Parse()
	o.programs = flag.Args()
	if slices.Contains([]string{o.tag, o.out, o.binary, o.roots, o.zones}, "") {
		fmt.Fprintln(os.Stderr,
			"usage: image -tag NAME:TAG -o FILE -binary FILE -zoneinfo FILE [-ca-certificates FILE] [PROGRAM...]")
		os.Exit(2)
	}
	if err := write(o); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// systemRoots finds this machine's CA bundle, or returns "".
func systemRoots() string {
	for _, bundle := range []string{
		"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem",
	} {
		if _, err := os.Stat(bundle); err == nil {
			return bundle
		}
	}
	return ""
}

func write(o options) error {
	tag, err := name.NewTag(o.tag)
	if err != nil {
		return err
	}
	binary, arch, err := readStatic(o.binary)
	if err != nil {
		return err
	}
	base, err := baseFiles(o.roots, o.zones)
	if err != nil {
		return err
	}
	// Separate layers let images with different programs share the rest.
	layers := []files{base, {entryPoint: {binary, 0o755}}}
	for _, program := range o.programs {
		data, programArch, err := readStatic(program)
		if err != nil {
			return err
		}
		if programArch != arch {
			return fmt.Errorf("%s is built for %s, but %s for %s", program, programArch, o.binary, arch)
		}
		layers = append(layers, files{path.Join(programsDir, filepath.Base(program)): {data, 0o755}})
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: arch, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			Entrypoint: []string{"/" + entryPoint}, User: user + ":" + user, WorkingDir: "/tmp",
			Env: []string{"PATH=/" + path.Dir(entryPoint)},
		},
	})
	if err != nil {
		return err
	}
	for _, content := range layers {
		layer, err := content.layer()
		if err != nil {
			return err
		}
		if image, err = mutate.AppendLayers(image, layer); err != nil {
			return err
		}
	}
	return tarball.WriteToFile(o.out, tag, image)
}

// readStatic reads a Linux binary and its architecture. The image has no C library, so it must be linked statically.
func readStatic(file string) (data []byte, arch string, err error) {
	if data, err = os.ReadFile(file); err != nil {
		return nil, "", err
	}
	binary, err := elf.NewFile(bytes.NewReader(data))
	if err != nil {
		return nil, "", fmt.Errorf("%s is not a Linux binary: build it with GOOS=linux CGO_ENABLED=0", file)
	}
	if slices.ContainsFunc(binary.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return nil, "", fmt.Errorf("%s is linked dynamically: build it with CGO_ENABLED=0", file)
	}
	arch, ok := map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}[binary.Machine]
	if !ok {
		return nil, "", fmt.Errorf("%s is built for %s: want amd64 or arm64", file, binary.Machine)
	}
	return data, arch, nil
}

// files are the contents of a layer by path. Parent directories are implied.
type files map[string]file

type file struct {
	data []byte
	mode fs.FileMode
}

func baseFiles(roots, zones string) (files, error) {
	bundle, err := os.ReadFile(roots)
	if err != nil {
		return nil, err
	}
	base := files{
		"etc/ssl/certs/ca-certificates.crt": {bundle, 0o644},
		"etc/passwd":                        {[]byte("flink:x:" + user + ":" + user + "::/tmp:/sbin/nologin\n"), 0o644},
		"etc/group":                         {[]byte("flink:x:" + user + ":\n"), 0o644},
		"tmp":                               {nil, fs.ModeDir | 0o1777},
	}
	archive, err := zip.OpenReader(zones)
	if err != nil {
		return nil, fmt.Errorf("read time zones: %w", err)
	}
	for _, zone := range archive.File {
		if zone.FileInfo().IsDir() {
			continue
		}
		data, err := fs.ReadFile(archive, zone.Name)
		if err != nil {
			return nil, errors.Join(err, archive.Close())
		}
		base["usr/share/zoneinfo/"+zone.Name] = file{data, 0o644}
	}
	return base, archive.Close()
}

// layer packs the files in order and without times, so that the same input gives the same digest.
func (f files) layer() (v1.Layer, error) {
	all := maps.Clone(f)
	for entry := range f {
		for dir := path.Dir(entry); dir != "."; dir = path.Dir(dir) {
			all[dir] = file{nil, fs.ModeDir | 0o755}
		}
	}
	var packed bytes.Buffer
	w := tar.NewWriter(&packed)
	for _, entry := range slices.Sorted(maps.Keys(all)) {
		content := all[entry]
		header := tar.Header{Name: entry, Mode: int64(content.mode &^ fs.ModeDir), Size: int64(len(content.data))}
		if content.mode.IsDir() {
			header.Name, header.Typeflag = entry+"/", tar.TypeDir
		}
		if err := w.WriteHeader(&header); err != nil {
			return nil, err
		}
		if _, err := w.Write(content.data); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(packed.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithCompressedCaching)
}
