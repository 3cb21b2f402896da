package codec

import (
	"time"

	"github.com/flink-go/flink-go/internal/format/swar"
	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// two reads two digits. The result is negative if they are none.
func two(s string, i int) int64 {
	a, b := s[i]-'0', s[i+1]-'0'
	if a > 9 || b > 9 {
		return -1
	}
	return int64(a)*10 + int64(b)
}

// parseDate returns the days since 1970.
func parseDate(s string) (int64, bool) {
	if len(s) != len(time.DateOnly) || s[4] != '-' || s[7] != '-' {
		return 0, false
	}
	// The digits without the dashes, and then in pairs.
	w := swar.Load(s, 0)
	w = (w&0xffffffff | w>>8&0xffff00000000 | swar.Load(s, 2)&0xffff000000000000) ^ '0'*swar.Ones
	pairs := w * (10<<8 + 1) >> 8
	year, month, day := uint32(pairs&0xff*100+pairs>>16&0xff), uint32(pairs>>32&0xff), uint32(pairs>>48&0xff)
	if (w+0x76*swar.Ones|w)&swar.HighBits != 0 || month-1 >= 12 ||
		day-1 >= uint32(monthLengths[month]) && !calendar.Valid(int(year), int(month), int(day)) {
		return 0, false
	}
	// As calendar.Days, 400 years later so that nothing is negative.
	y := year + 400 - (14-month)/12
	return int64(y*1461/4-y/100+y/400+uint32(daysSinceMarch[month])+day) - 146097 - 719469, true
}

// padDate adds the zeros that a date such as 2024-1-5 lacks, which Flink reads in CSV. It leaves other text alone.
func padDate(s string) string {
	date, err := time.Parse("2006-1-2", s)
	if err != nil {
		return s
	}
	return date.Format(time.DateOnly)
}

var (
	monthLengths   = [13]uint8{0, 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31}
	daysSinceMarch = [13]uint16{0, 306, 337, 0, 31, 61, 92, 122, 153, 184, 214, 245, 275}
)

// lastMinute remembers the start of a column's last timestamp, which the next one mostly shares.
type lastMinute struct {
	text   [2]uint64
	micros int64
	valid  bool
}

// timestamp reads a TIMESTAMP with seconds at s[i]. For other text, and near the end of s, end is i.
func (m *lastMinute) timestamp(s string, i, precision int) (micros int64, end int) {
	const minute, second = len("2006-01-02 15:04"), len(time.DateTime)
	if i+second >= len(s) || s[i+minute] != ':' {
		return 0, i
	}
	if first, next := swar.Load(s, i), swar.Load(s, i+8); first != m.text[0] || next != m.text[1] || !m.valid {
		m.text = [2]uint64{first, next}
		if m.micros, m.valid = parseTimestamp(s[i:i+minute], &types.Type{Kind: types.Timestamp}); !m.valid {
			return 0, i
		}
	}
	seconds := two(s, i+minute+1)
	end = i + second
	if uint64(seconds) >= 60 {
		return 0, i
	}
	if s[end] == '.' {
		fraction, n := swar.LeadingDigits(swar.Padded(s, end+1))
		if n > min(precision, 6) {
			return 0, i
		}
		micros, end = int64(fraction)*powersOfTen[6-n], end+1+n
	}
	return m.micros + seconds*calendar.Second + micros, end
}

// parseClock reads HH:MM[:SS[.fraction]] as microseconds, cut to a precision.
func parseClock(s string, precision int) (micros int64, rest string, ok bool) {
	if len(s) < 5 || s[2] != ':' {
		return 0, "", false
	}
	hour, minute, second, i := two(s, 0), two(s, 3), int64(0), 5
	if len(s) >= 8 && s[5] == ':' {
		second, i = two(s, 6), 8
		if len(s) > 8 && s[8] == '.' {
			micros, i = digits(s, 9)
			n := i - 9
			if n > 9 {
				return 0, "", false
			}
			if keep := min(precision, 6); n > keep {
				micros, n = micros/powersOfTen[n-keep], keep
			}
			micros *= powersOfTen[6-n]
		}
	}
	ok = hour|minute|second >= 0 && hour < 24 && minute < 60 && second < 60
	return micros + (hour*3600+minute*60+second)*calendar.Second, s[i:], ok
}

// parseTimestamp reads the SQL and the ISO 8601 form. A TIMESTAMP_LTZ needs Z or an offset, and a TIMESTAMP has none.
func parseTimestamp(s string, t *types.Type) (int64, bool) {
	const n = len(time.DateOnly)
	if len(s) <= n || s[n] != ' ' && s[n] != 'T' {
		return 0, false
	}
	days, dateOK := parseDate(s[:n])
	micros, zone, clockOK := parseClock(s[n+1:], t.Precision)
	offset, zoneOK := int64(0), zone == ""
	if t.Kind == types.TimestampLTZ {
		offset, zoneOK = parseOffset(zone)
	}
	return days*calendar.Day + micros - offset, dateOK && clockOK && zoneOK
}

// parseOffset reads Z, +HH, +HHMM or +HH:MM as microseconds, and +HH:MM:SS, which zones had before standard time.
func parseOffset(s string) (int64, bool) {
	if len(s) < 3 || s[0] != '+' && s[0] != '-' {
		return 0, s == "Z"
	}
	hours, minutes, seconds := two(s, 1), int64(0), int64(0)
	if len(s) == 9 && s[6] == ':' {
		s, seconds = s[:6], two(s, 7)
	}
	if len(s) == 5 || len(s) == 6 && s[3] == ':' {
		minutes = two(s, len(s)-2)
	} else if len(s) != 3 {
		return 0, false
	}
	offset := (hours*3600 + minutes*60 + seconds) * calendar.Second
	if s[0] == '-' {
		offset = -offset
	}
	return offset, hours|minutes|seconds >= 0 && hours <= 18 && minutes < 60 && seconds < 60
}

// appendClock writes a time of day, with no more fractional digits than needed.
func appendClock(dst []byte, micros int64) []byte {
	const colons = (':' - '0') * (1<<16 | 1<<40) // They replace the zeros in hh0mm0ss.
	seconds, fraction := uint64(micros/calendar.Second), uint64(micros%calendar.Second)
	dst = appendDigits(dst, eightDigits(seconds/3600*1e6+seconds/60%60*1e3+seconds%60)|colons, 8)
	if fraction == 0 {
		return dst
	}
	return appendFraction(dst, fraction*100)
}

func appendDate(dst []byte, days int64) []byte {
	year, month, day := calendar.Date(days)
	if year < 0 || year > 9999 {
		return display.Append(dst, types.Of(types.Date), vector.Value{Int: days}, nil)
	}
	digits := eightDigits(uint64(year*10000 + month*100 + day))
	dst = append(appendDigits(dst, digits, 4), '-')
	dst = append(appendDigits(dst, digits>>32, 2), '-')
	return appendDigits(dst, digits>>48, 2)
}

func appendTimestamp(dst []byte, micros int64, separator byte) []byte {
	dst = appendDate(dst, calendar.FloorDiv(micros, calendar.Day))
	return appendClock(append(dst, separator), calendar.FloorMod(micros, calendar.Day))
}

// lastSecond remembers the text of the timestamp that a column wrote last, without its fraction.
type lastSecond struct {
	text   [len(time.DateTime)]byte // begins with 0 if there is none
	micros int64
}

// append is appendTimestamp. The separator must not change.
func (s *lastSecond) append(dst []byte, micros int64, separator byte) []byte {
	if uint64(micros-s.micros) < uint64(calendar.Second) && s.text[0] != 0 {
		dst = append(dst, s.text[:]...)
		if micros == s.micros {
			return dst
		}
		return appendFraction(dst, uint64(micros-s.micros)*100)
	}
	start := len(dst)
	dst = appendTimestamp(dst, micros, separator)
	// Not every year has four digits.
	if len(dst) >= start+len(s.text) && dst[start+len(time.DateOnly)] == separator {
		s.text, s.micros = [len(s.text)]byte(dst[start:]), micros-calendar.FloorMod(micros, calendar.Second)
	}
	return dst
}
