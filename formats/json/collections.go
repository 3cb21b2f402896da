package json

import (
	"encoding/base64"
	"reflect"
	"strconv"

	"github.com/flink-go/flink-go/internal/format/jsonscan"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

type sliceParser struct {
	element    *parser
	memory     *rawmem.Values
	isBytes    bool
	ofStrings  bool // plain ones are stored without a call
	lastLength int
}

func (c *parserCompiler) sliceParser(t reflect.Type) parseFunc {
	of := t.Elem()
	return (&sliceParser{
		element: c.parserOf(of), memory: rawmem.NewValues(of), isBytes: of.Kind() == reflect.Uint8,
		ofStrings: of.Kind() == reflect.String && !hasOwnRules(of),
	}).parse
}

func (a *sliceParser) parse(s *scanner, i int, p rawmem.Pointer) int {
	const largestGuess = 8 // one long slice must not make the next one waste memory
	if a.isBytes && s.At(i) == '"' {
		return parseBase64(s, i, (*[]byte)(p))
	}
	if s.depth++; s.At(i) != '[' || s.depth > jsonscan.MaxDepth {
		return declined
	}
	slice, shared := rawmem.SliceHeader{Cap: min(max(a.lastLength, 1), largestGuess)}, a.memory.Shares()
	if shared {
		slice.Data, slice.Cap = a.memory.Reserve(slice.Cap)
	} else {
		slice.Data = a.memory.New(slice.Cap)
	}
	i, more := s.Enter(i, ']')
	for ; more; i, more = s.Step(i, ']') {
		if slice.Len == slice.Cap {
			slice.Data, slice.Cap, shared = a.memory.Grow(slice.Data, slice.Len, 2*slice.Cap), 2*slice.Cap, false
		}
		if shared {
			a.memory.Use()
		}
		to := a.memory.Index(slice.Data, slice.Len)
		slice.Len++
		if a.ofStrings && s.At(i) == '"' {
			if end := jsonscan.PlainEnd(s.Text, i+1); s.At(end) == '"' {
				*(*string)(to), i = s.Keep(s.Text[i+1:end]), end+1
				continue
			}
		}
		i = s.value(a.element, i, to)
	}
	if shared {
		slice.Cap = slice.Len
	}
	*(*rawmem.SliceHeader)(p), a.lastLength = slice, slice.Len
	s.depth--
	return i
}

func parseBase64(s *scanner, i int, to *[]byte) int {
	text, end, _ := s.String(i)
	b, err := base64.StdEncoding.DecodeString(text)
	*to = b
	if err != nil {
		return declined
	}
	return end
}

func arrayParser(element *parser, t reflect.Type) parseFunc {
	length, size := uintptr(t.Len()), t.Elem().Size()
	return func(s *scanner, i int, p rawmem.Pointer) int {
		if s.depth++; s.At(i) != '[' || s.depth > jsonscan.MaxDepth {
			return declined
		}
		i, more := s.Enter(i, ']')
		for k := uintptr(0); more; i, more = s.Step(i, ']') {
			if k < length {
				i = s.value(element, i, rawmem.Add(p, k*size))
			} else {
				i = s.Skip(i, s.depth)
			}
			k++
		}
		s.depth--
		return i
	}
}

// members calls a function, which returns the offset after the value, for each member of an object.
func (s *scanner) members(i int, member func(name string, value int) int) int {
	if s.depth++; s.At(i) != '{' || s.depth > jsonscan.MaxDepth {
		return declined
	}
	i, more := s.Enter(i, '}')
	for ; more; i, more = s.Step(i, '}') {
		name, value, _ := s.Name(i)
		i = member(s.Keep(name), value)
	}
	s.depth--
	return i
}

func (c *parserCompiler) mapParser(t reflect.Type) parseFunc {
	element, setKey := c.parserOf(t.Elem()), keySetter(t.Key())
	if setKey == nil {
		return nil
	}
	type entry struct{ key, value reflect.Value }
	var spare entry // absent while it is in use, as the type may be recursive
	layout := rawmem.LayoutOf(t.Elem())
	return func(s *scanner, i int, p rawmem.Pointer) int {
		m, e := reflect.MakeMap(t), spare
		spare = (entry{})
		if !e.key.IsValid() {
			e = entry{reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()}
		}
		*(*rawmem.Pointer)(p) = m.UnsafePointer()
		value := rawmem.Pointer(e.value.UnsafeAddr())
		i = s.members(i, func(name string, i int) int {
			layout.Clear(value, 1)
			if i = s.value(element, i, value); i == declined || !setKey(e.key, name) {
				return declined
			}
			m.SetMapIndex(e.key, e.value)
			return i
		})
		spare = e
		return i
	}
}

// keySetter returns nil for keys that are left to encoding/json.
func keySetter(t reflect.Type) func(key reflect.Value, name string) bool {
	switch zero := reflect.Zero(t); {
	case hasOwnRules(t):
	case t.Kind() == reflect.String:
		return func(key reflect.Value, name string) bool {
			key.SetString(name)
			return true
		}
	case zero.CanInt():
		return func(key reflect.Value, name string) bool {
			n, err := strconv.ParseInt(name, 10, t.Bits())
			key.SetInt(n)
			return err == nil
		}
	case zero.CanUint():
		return func(key reflect.Value, name string) bool {
			n, err := strconv.ParseUint(name, 10, t.Bits())
			key.SetUint(n)
			return err == nil
		}
	}
	return nil
}

func parseAny(s *scanner, i int, p rawmem.Pointer) int {
	*(*any)(p), i = s.anyValue(i)
	return i
}

func (s *scanner) anyValue(i int) (_ any, end int) {
	switch s.At(i) {
	case '"':
		text, end, _ := s.String(i)
		return s.Keep(text), end
	case '{':
		m := map[string]any{}
		return m, s.members(i, func(name string, i int) int {
			m[name], i = s.anyValue(i)
			return i
		})
	case '[':
		return s.anyList(i)
	case 't':
		return true, s.Word(i, "true")
	case 'f':
		return false, s.Word(i, "false")
	case 'n':
		return nil, s.Word(i, "null")
	}
	if f, end := s.Float(i); end > i {
		return f, end
	}
	if _, end = s.float(i, 64); end == declined {
		return nil, declined
	}
	return exactNumber(s.Keep(s.Text[i:end])), end
}

func (s *scanner) anyList(i int) (_ any, end int) {
	if s.depth++; s.depth > jsonscan.MaxDepth {
		return nil, declined
	}
	list := make([]any, 0, 2)
	i, more := s.Enter(i, ']')
	for ; more; i, more = s.Step(i, ']') {
		var element any
		element, i = s.anyValue(i)
		list = append(list, element)
	}
	s.depth--
	return list, i
}
