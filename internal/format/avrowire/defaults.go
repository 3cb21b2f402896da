package avrowire

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"slices"
)

// ErrDefault is the error for a field whose default is no value of its type.
var ErrDefault = errors.New("its default in the Avro schema does not fit its type")

// Default returns the bytes of the default of a record's field. ok is false if it has none.
func (n *Node) Default(field int) (encoded []byte, ok bool, err error) {
	value, ok := n.Fields[field]["default"]
	if ok {
		encoded, err = appendDefault(nil, n.Parts[field], value, 0)
	}
	return encoded, ok, err
}

// appendDefault appends the bytes of a default, which the schema has in JSON.
func appendDefault(dst []byte, n *Node, value any, depth int) ([]byte, error) {
	if depth > MaxDepth { // the default of a field may contain itself
		return nil, ErrDefault
	}
	if n.Kind == "union" {
		for i, branch := range n.Parts {
			if out, err := appendDefault(binary.AppendVarint(dst, int64(i)), branch, value, depth+1); err == nil {
				return out, nil
			}
		}
		return nil, ErrDefault
	}
	switch v := value.(type) {
	case nil:
		if n.Kind == "null" {
			return dst, nil
		}
	case bool:
		if n.Kind == "boolean" {
			return append(dst, map[bool]byte{true: 1}[v]), nil
		}
	case json.Number:
		return appendDefaultNumber(dst, n, v)
	case string:
		return appendDefaultText(dst, n, v)
	case []any:
		if n.Kind == "array" {
			return appendDefaultItems(dst, n, nil, v, depth)
		}
	case Object:
		return appendDefaultObject(dst, n, v, depth)
	}
	return nil, ErrDefault
}

func appendDefaultNumber(dst []byte, n *Node, number json.Number) ([]byte, error) {
	whole, notWhole := number.Int64()
	switch f, err := number.Float64(); {
	case (n.Kind == "int" || n.Kind == "long") && notWhole == nil:
		return binary.AppendVarint(dst, whole), nil
	case n.Kind == "float" && err == nil:
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(f))), nil
	case n.Kind == "double" && err == nil:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)), nil
	default:
		return nil, ErrDefault
	}
}

func appendDefaultText(dst []byte, n *Node, text string) ([]byte, error) {
	var latin1 []byte // bytes are written as the characters of their codes
	for _, r := range text {
		latin1 = append(latin1, byte(r))
	}
	switch symbol := slices.Index(n.Names, text); {
	case n.Kind == "string":
		return AppendString(dst, text), nil
	case n.Kind == "enum" && symbol >= 0:
		return binary.AppendVarint(dst, int64(symbol)), nil
	case n.Kind == "bytes":
		return AppendString(dst, string(latin1)), nil
	case n.Kind == "fixed" && len(latin1) == n.Size:
		return append(dst, latin1...), nil
	default:
		return nil, ErrDefault
	}
}

// appendDefaultItems appends an array, or with keys a map, in blocks of one item.
func appendDefaultItems(dst []byte, n *Node, keys []string, items []any, depth int) (_ []byte, err error) {
	for i := 0; i < len(items) && err == nil; i++ {
		dst = binary.AppendVarint(dst, 1)
		if keys != nil {
			dst = AppendString(dst, keys[i])
		}
		dst, err = appendDefault(dst, n.Parts[0], items[i], depth+1)
	}
	return append(dst, 0), err
}

func appendDefaultObject(dst []byte, n *Node, members Object, depth int) (_ []byte, err error) {
	switch n.Kind {
	case "map":
		keys := slices.Sorted(maps.Keys(members))
		items := make([]any, len(keys))
		for i, key := range keys {
			items[i] = members[key]
		}
		return appendDefaultItems(dst, n, keys, items, depth)
	case "record":
		for i := 0; i < len(n.Parts) && err == nil; i++ {
			value, given := members[n.Names[i]]
			if !given {
				value = n.Fields[i]["default"]
			}
			dst, err = appendDefault(dst, n.Parts[i], value, depth+1)
		}
		return dst, err
	default:
		return nil, ErrDefault
	}
}
