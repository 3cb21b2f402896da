package envscan

import (
	"debug/elf"
	"debug/gosym"
	"debug/macho"
	"errors"
	"fmt"
)

// section is a part of an executable with its address in memory.
type section struct {
	address uint64
	data    []byte
}

// at returns the bytes at an address, or nil if they are not within the section.
func (s section) at(address, length uint64) []byte {
	offset, size := address-s.address, uint64(len(s.data))
	if address < s.address || offset > size || length > size-offset {
		return nil
	}
	return s.data[offset : offset+length]
}

type executable struct {
	code, constants section
	functions       []gosym.Func
	decode          decoder
}

// open reads an ELF or Mach-O file. It uses the Go line table, which stripped binaries have too.
func open(path string) (*executable, error) {
	var exe executable
	var lines section
	var errs []error
	load := func(to *section, address uint64, data func() ([]byte, error)) {
		b, err := data()
		*to, errs = section{address, b}, append(errs, err)
	}
	if f, err := elf.Open(path); err == nil {
		defer f.Close()
		exe.decode = map[elf.Machine]decoder{elf.EM_X86_64: decodeAMD64, elf.EM_AARCH64: decodeARM64}[f.Machine]
		for name, to := range map[string]*section{".text": &exe.code, ".rodata": &exe.constants, ".gopclntab": &lines} {
			if s := f.Section(name); s != nil {
				load(to, s.Addr, s.Data)
			}
		}
	} else if f, err := macho.Open(path); err == nil {
		defer f.Close()
		exe.decode = map[macho.Cpu]decoder{macho.CpuAmd64: decodeAMD64, macho.CpuArm64: decodeARM64}[f.Cpu]
		for name, to := range map[string]*section{"__text": &exe.code, "__rodata": &exe.constants, "__gopclntab": &lines} {
			if s := f.Section(name); s != nil {
				load(to, s.Addr, s.Data)
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if exe.decode == nil || lines.data == nil {
		return nil, fmt.Errorf("%s is not a Go executable for amd64 or arm64", path)
	}
	table, err := gosym.NewTable(nil, gosym.NewLineTable(lines.data, goText(path, exe.code.address)))
	if err != nil {
		return nil, fmt.Errorf("read the functions of %s: %w", path, err)
	}
	exe.functions = table.Funcs
	return &exe, nil
}

// goText returns where Go's code starts. An external linker puts C code before it.
func goText(path string, sectionStart uint64) uint64 {
	f, err := elf.Open(path)
	if err != nil {
		return sectionStart
	}
	defer f.Close()
	// The module data begins with the address of the line table, and holds the start of the code as its 23rd word.
	const textWord = 22
	module, lines := f.Section(".go.module"), f.Section(".gopclntab")
	if module == nil {
		return sectionStart
	}
	data, err := module.Data()
	if err != nil || len(data) < (textWord+1)*8 || f.ByteOrder.Uint64(data) != lines.Addr {
		return sectionStart
	}
	if text := f.ByteOrder.Uint64(data[textWord*8:]); text-sectionStart < f.Section(".text").Size {
		return text
	}
	return sectionStart
}
