package funccode

import (
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"
)

// computingCalls begin the names of library functions whose results depend only on their arguments.
var computingCalls = []string{
	"strings.", "bytes.", "strconv.", "unicode.", "unicode/", "math.", "math/bits.", "slices.", "cmp.", "path.",
	"regexp.", "errors.", "fmt.Sprint", "fmt.Append", "fmt.Errorf", "net/url.", "encoding/hex.", "encoding/base64.",
	"encoding/binary.", "hash/fnv.", "hash/crc32.", "crypto/md5.", "crypto/sha", "time.Time.", "time.(*Time).",
	"time.Duration.", "time.Month.", "time.Weekday.", "time.abs", "time.Date", "internal/bytealg.",
	"internal/stringslite.", "internal/strconv.", "gcWriteBarrier", "runtime.gcWriteBarrier", "runtime.wb",
	"runtime.gopanic", "runtime.goPanic", "runtime.conv", "runtime.mapaccess", "runtime.memequal", "runtime.memmove",
	"runtime.memclr", "runtime.cmpstring", "runtime.newobject", "runtime.mallocgc", "runtime.growslice",
	"runtime.makeslice", "runtime.stringtoslice", "runtime.slicerunetostring", "runtime.intstring",
	"runtime.decoderune", "runtime.countrunes",
}

// callsBack reports whether one of those functions runs code of its caller, or may fill the memory.
func callsBack(name string, hasMethods bool) bool {
	return strings.Contains(name, "Func") || strings.Contains(name, ".Repeat") ||
		beginsWithAny(name, []string{"strings.Map", "bytes.Map"}) || hasMethods && strings.HasPrefix(name, "fmt.")
}

// systemCalls begin the names of functions whose effects do not show in what they call.
var systemCalls = []string{"runtime.", "internal/", "syscall.", "sync.", "sync/", "time.", "golang.org/x/sys/"}

// maxCallees is how many functions EffectsOf reads.
const maxCallees = 64

func beginsWithAny(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// firstVariable has a value and the smallest size, so the linker puts it near the start of the variables.
var firstVariable byte = 1

func isVariable(address uintptr) bool {
	const near = 4096 // Tables that no function refers to lie between the constants and the variables.
	return nameAt(address) == "" && address+near > reflect.ValueOf(&firstVariable).Pointer()
}

// Effects describes a function together with those that it calls.
type Effects struct {
	// OnlyComputes says that they do no I/O, take no lock, write to no map, neither recurse nor loop outside a library,
	// and do not ask for the time. They may panic.
	OnlyComputes  bool
	UsesLocalZone bool
	UsesVariables bool   // that it captures, or of a package
	Shape         []byte // like Shape for all that were read, without their names
}

// EffectsOf reads a function. hasMethods says that package fmt could call methods of its arguments.
func EffectsOf(f reflect.Value, hasMethods bool) Effects {
	e := Effects{UsesVariables: captures(f.Interface()) && readsClosure(textAt(f, f.Pointer()))}
	verdicts, localZone := map[uintptr]bool{}, reflect.ValueOf(&time.Local).Pointer()
	var visit func(address uintptr) bool
	visit = func(address uintptr) bool {
		name := nameAt(address)
		verdict, seen := verdicts[address]
		switch {
		case name == "":
			e.UsesLocalZone = e.UsesLocalZone || address == localZone
			return true
		case name == "time.Time.Local", beginsWithAny(name, []string{"time.Unix", "time.Parse"}):
			e.Shape, e.UsesLocalZone = append(e.Shape, name...), true
			return true
		case beginsWithAny(name, computingCalls), beginsWithAny(name, harmlessCalls):
			e.Shape = append(e.Shape, name...)
			return !callsBack(name, hasMethods)
		case seen, beginsWithAny(name, systemCalls), len(verdicts) == maxCallees:
			return verdict
		}
		verdicts[address] = false // A call that leads back here finds this.
		c := readAt(f, address)
		e.Shape = append(e.Shape, c.text...)
		refused := func(target uintptr) bool { return !visit(target) }
		isOwn := func(site uintptr) bool { return !beginsWithAny(nameAt(site), computingCalls) }
		for i, target := range c.targets {
			e.UsesVariables = e.UsesVariables || isVariable(target) && isOwn(c.sites[i])
		}
		verdicts[address] = c.complete && !c.opaque && !slices.ContainsFunc(c.targets, refused) &&
			!slices.ContainsFunc(c.loops, isOwn)
		return verdicts[address]
	}
	e.OnlyComputes = visit(f.Pointer())
	return e
}

// FillsMap reports whether a function, with those of its package that it calls, writes to a map and makes none.
func FillsMap(f reflect.Value) bool {
	own := packageOf(f)
	fills, functions := false, []uintptr{f.Pointer()}
	for i := 0; i < min(len(functions), maxCallees); i++ {
		c := readAt(f, functions[i])
		for k, target := range c.targets {
			name := nameAt(target)
			switch {
			case beginsWithAny(name, []string{"runtime.makemap", "runtime.rand", "maps."}): // rand seeds one on the stack.
				return false
			case strings.HasPrefix(name, "runtime.mapassign"):
				fills = fills || strings.HasPrefix(nameAt(c.sites[k]), own) // Otherwise it is inlined from a library.
			case strings.HasPrefix(name, own) && isEntry(target) && !slices.Contains(functions, target):
				functions = append(functions, target)
			}
		}
	}
	return fills
}

// WritesVariable reports whether a function writes to a variable that it captures, or whether it or the functions of
// its package that it calls write to a package variable. It finds that only on amd64.
func WritesVariable(f reflect.Value) bool {
	own, functions := packageOf(f), []uintptr{f.Pointer()}
	for i := 0; i < min(len(functions), maxCallees); i++ {
		if writesVariable(textAt(f, functions[i]), functions[i], own, i == 0 && captures(f.Interface())) {
			return true
		}
		for _, target := range readAt(f, functions[i]).targets {
			if strings.HasPrefix(nameAt(target), own) && isEntry(target) && !slices.Contains(functions, target) {
				functions = append(functions, target)
			}
		}
	}
	return false
}

// packageOf returns how the names in the package of a function begin.
func packageOf(f reflect.Value) string {
	name, _, _ := strings.Cut(nameAt(f.Pointer()), "[")
	folder := strings.LastIndex(name, "/") + 1
	return name[:folder+strings.Index(name[folder:], ".")+1]
}

func isEntry(address uintptr) bool {
	f := runtime.FuncForPC(address)
	return f != nil && f.Entry() == address
}
