package jsonscan

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/format/swar"
)

// maxShort is the length from which a scan and a copy of the whole string are faster than AppendShort.
const maxShort = 128

// AppendShort appends s in quotes, if s is short, PlainEnd would pass all of it, and dst has room. Otherwise it returns
// dst and false. It checks each word while it copies it, and may overwrite the spare capacity of dst.
func AppendShort(dst []byte, s string) (_ []byte, ok bool) {
	const word, quotes = 8, 2
	room := dst[len(dst):cap(dst)]
	if len(s) > maxShort || len(room) < len(s)+word+quotes {
		return dst, false
	}
	var marks uint64
	if len(s) < word {
		w := swar.Padded(s, 0)
		binary.LittleEndian.PutUint64(room[1:], w)
		marks = special(w) & (1<<(8*len(s)) - 1)
	} else {
		for i := 0; i < len(s); i += word {
			at := min(i, len(s)-word) // The last word may overlap the one before it.
			w := swar.Load(s, at)
			binary.LittleEndian.PutUint64(room[1+at:1+at+word], w)
			marks |= special(w)
		}
	}
	if marks != 0 {
		return dst, false
	}
	room[0], room[len(s)+1] = '"', '"'
	return dst[:len(dst)+len(s)+quotes], true
}

// VerbatimEnd returns the offset of the first character that an encoder may have to escape: a quote, a backslash, a
// control character, a byte that is not UTF-8, U+2028 or U+2029.
func VerbatimEnd(s string) int {
	i := longPlainEnd(s, 0)
	for i < len(s) && s[i] >= utf8.RuneSelf {
		r, size := utf8.DecodeRuneInString(s[i:])
		if size == 1 || r == '\u2028' || r == '\u2029' {
			break
		}
		i += size
		if i < len(s) && s[i] < utf8.RuneSelf {
			i = longPlainEnd(s, i)
		}
	}
	return i
}
