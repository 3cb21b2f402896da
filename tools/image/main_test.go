package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"debug/elf"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fileOf(t *testing.T, name string, content []byte) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, content, 0o600))
	return path
}

// executable is an ELF file with one empty segment.
func executable(t *testing.T, machine elf.Machine, segment elf.ProgType) string {
	header := elf.Header64{Machine: uint16(machine), Version: 1, Phoff: 64, Phentsize: 56, Phnum: 1}
	copy(header.Ident[:], elf.ELFMAG+"\x02\x01\x01")
	var b bytes.Buffer
	must(t, binary.Write(&b, binary.LittleEndian, header))
	must(t, binary.Write(&b, binary.LittleEndian, elf.Prog64{Type: uint32(segment)}))
	return fileOf(t, "job", b.Bytes())
}

func optionsWith(t *testing.T, program string) options {
	var zones bytes.Buffer
	w := zip.NewWriter(&zones)
	_, err := w.Create("Europe/Berlin")
	must(t, err)
	must(t, w.Close())
	return options{
		tag: "example.com/flink-go:1", out: filepath.Join(t.TempDir(), "image.tar"), programs: []string{program},
		binary: executable(t, elf.EM_AARCH64, elf.PT_LOAD),
		roots:  fileOf(t, "roots", nil), zones: fileOf(t, "zones", zones.Bytes()),
	}
}

func TestImageHasWhatJobsNeed(t *testing.T) {
	o := optionsWith(t, executable(t, elf.EM_AARCH64, elf.PT_LOAD))
	must(t, write(o))
	image, err := tarball.ImageFromPath(o.out, nil)
	must(t, err)
	config, err := image.ConfigFile()
	must(t, err)
	if config.Architecture != "arm64" || config.Config.User != "9999:9999" {
		t.Errorf("architecture %s, user %s", config.Architecture, config.Config.User)
	}
	want := map[string]int64{
		"usr/local/bin/flink-go": 0o755, "opt/flink-go/usrlib/job": 0o755, "tmp": 0o1777,
		"etc/ssl/certs/ca-certificates.crt": 0o644, "usr/share/zoneinfo/Europe/Berlin": 0o644,
	}
	for files := tar.NewReader(mutate.Extract(image)); ; {
		header, err := files.Next()
		if err == io.EOF {
			break
		}
		must(t, err)
		if name := filepath.Clean(header.Name); want[name] == header.Mode {
			delete(want, name)
		}
	}
	if len(want) > 0 {
		t.Errorf("missing, or with another mode: %v", want)
	}
}

func TestProgramsThatCannotRunAreRefused(t *testing.T) {
	for want, program := range map[string]string{
		"linked dynamically": executable(t, elf.EM_AARCH64, elf.PT_INTERP),
		"is built for amd64": executable(t, elf.EM_X86_64, elf.PT_LOAD),
		"not a Linux binary": fileOf(t, "job", []byte("#!/bin/sh\n")),
	} {
		if err := write(optionsWith(t, program)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
