package trees

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"strconv"
)

// ubjsonToJSON translates the part of Universal Binary JSON that XGBoost writes.
func ubjsonToJSON(content []byte) ([]byte, error) {
	u := &ubjson{rest: content}
	u.value(u.take(1)[0], 0)
	if u.failed || len(u.rest) > 0 {
		return nil, errors.New("it is no valid UBJSON")
	}
	return u.json, nil
}

type ubjson struct {
	rest, json []byte
	failed     bool // All that is read from then on is zero.
}

const maxUBJSONDepth = 32

func (u *ubjson) take(n int) []byte {
	if u.failed = u.failed || n < 0 || n > len(u.rest); u.failed {
		return make([]byte, 8)
	}
	taken := u.rest[:n]
	u.rest = u.rest[n:]
	return taken
}

func (u *ubjson) accept(marker byte) bool {
	found := len(u.rest) > 0 && u.rest[0] == marker
	if found {
		u.rest = u.rest[1:]
	}
	return found
}

func (u *ubjson) integer(marker byte) int {
	switch marker {
	case 'i':
		return int(int8(u.take(1)[0]))
	case 'U':
		return int(u.take(1)[0])
	case 'I':
		return int(int16(binary.BigEndian.Uint16(u.take(2))))
	case 'l':
		return int(int32(binary.BigEndian.Uint32(u.take(4))))
	case 'L':
		return int(binary.BigEndian.Uint64(u.take(8)))
	default:
		u.failed = true
		return 0
	}
}

func (u *ubjson) float(x float64, bits int) {
	switch {
	case math.IsNaN(x):
		u.json = append(u.json, "null"...)
	case math.IsInf(x, 0):
		u.json = strconv.AppendQuote(u.json, strconv.FormatFloat(x, 'g', -1, bits))
	default:
		u.json = strconv.AppendFloat(u.json, x, 'g', -1, bits)
	}
}

func (u *ubjson) value(marker byte, depth int) {
	u.failed = u.failed || depth > maxUBJSONDepth
	switch marker {
	case 'd':
		u.float(float64(math.Float32frombits(binary.BigEndian.Uint32(u.take(4)))), 32)
	case 'D':
		u.float(math.Float64frombits(binary.BigEndian.Uint64(u.take(8))), 64)
	case 'S':
		text, _ := json.Marshal(string(u.take(u.integer(u.take(1)[0])))) // A string never fails.
		u.json = append(u.json, text...)
	case '{':
		u.json = append(u.json, '{')
		for i := 0; !u.failed && !u.accept('}'); i++ {
			u.json = append(u.json, ","[:min(i, 1)]...)
			u.value('S', depth)
			u.json = append(u.json, ':')
			u.value(u.take(1)[0], depth+1)
		}
		u.json = append(u.json, '}')
	case '[':
		u.array(depth)
	default:
		u.json = strconv.AppendInt(u.json, int64(u.integer(marker)), 10)
	}
}

func (u *ubjson) array(depth int) {
	var common byte // the marker of all elements
	if u.accept('$') {
		common = u.take(1)[0]
	}
	u.failed = u.failed || !u.accept('#')
	u.json = append(u.json, '[')
	for i, n := 0, u.integer(u.take(1)[0]); i < n && !u.failed; i++ {
		u.json = append(u.json, ","[:min(i, 1)]...)
		marker := common
		if common == 0 {
			marker = u.take(1)[0]
		}
		u.value(marker, depth+1)
	}
	u.json = append(u.json, ']')
}
