package events

// This file matches a layout (docs/format.md §54.6). It is part of the stored format: a change requires a new media type.

import (
	"bytes"
	"fmt"
	"strings"
)

// written is a time as a line has it. Nothing has checked its ranges yet.
type written struct {
	year, month, day     int
	hour, minute, second int
	nanos                int64 // of the second; with epoch, since 1970
	offset               int   // seconds ahead of UTC
	zoneName             []byte
	hasYear, hasZone     bool
	epoch                bool
	half                 byte // 'a' for AM, 'p' for PM, or 0
	doubt                Assumption
}

// checkLayout refuses a layout that can never give a time. dated says that the stream supplies a day.
func checkLayout(layout string, dated bool) error {
	var used []byte
	for rest := layout; strings.Contains(rest, "%"); rest = rest[1:] {
		_, rest, _ = strings.Cut(rest, "%")
		if rest == "" || !strings.Contains("YymdebBaAHIMSfpzZsFT%", rest[:1]) {
			return fmt.Errorf("layout %q: %%%.1s is not a directive; see graven events set --help", layout, rest)
		}
		used = append(used, rest[0])
	}
	hasDate := bytes.ContainsAny(used, "mbBFs") && bytes.ContainsAny(used, "deFs")
	clockSuffices := dated && bytes.ContainsAny(used, "HIT")
	if layout != "" && !hasDate && !clockSuffices {
		return fmt.Errorf("layout %q: expected %%s, or a month and a day, as in %q; if the lines have no date, also give --year YYYY-MM-DD", layout, "%d/%m/%Y %H:%M:%S")
	}
	return nil
}

// matcher reads a time from text. After a failure, its state means nothing.
type matcher struct {
	written
	text []byte
	at   int
	// version3 allows the rules of that version.
	version3 bool
}

// matchLayout reads a layout at an offset, and then AM, PM or a zone if they follow.
func (r *reading) matchLayout(layout string, text []byte, at int) (w written, end int, ok bool) {
	m := matcher{text: text, at: at, version3: r.version3}
	if !m.match(layout) {
		return written{}, 0, false
	}
	return m.written, m.at, true
}

func (m *matcher) match(layout string) bool {
	if !m.layout(layout) {
		return false
	}
	if isDigit(m.peek(-1)) && isDigit(m.peek(0)) {
		return false
	}
	if m.version3 && !m.epoch {
		m.suffixes()
		return true
	}
	m.version3 = false
	if m.half == 0 {
		m.optional(m.halfOfDay)
	}
	if !m.hasZone {
		m.optional(m.zone)
	}
	return true
}

func (m *matcher) layout(layout string) bool {
	for i := 0; i < len(layout); i++ {
		var ok bool
		switch c := layout[i]; {
		case c == '%' && i+1 < len(layout):
			i++
			ok = m.directive(layout[i], layout[i+1:])
		case c == ' ' && m.version3:
			ok = m.layoutSpace(layout[:i], layout[i+1:])
		case c == ' ':
			ok = isBlank(m.peek(0)) || strings.HasSuffix(layout[:i], " ")
			m.skip(isBlank, len(m.text))
		default:
			ok = m.literal(c)
		}
		if !ok {
			return false
		}
	}
	return true
}

// directive reads one directive. rest is the layout after it.
func (m *matcher) directive(name byte, rest string) bool {
	switch name {
	case 'Y':
		m.hasYear = true
		return m.number(&m.year, 4, 4)
	case 'y':
		m.hasYear = m.number(&m.year, 2, 2)
		m.year = 1970 + (m.year+30)%100
		return m.hasYear
	case 'm':
		return m.number(&m.month, 1, 2)
	case 'd', 'e':
		return m.number(&m.day, 1, 2)
	case 'b', 'B':
		m.month = monthOf(m.skip(isLetter, 10))
		return m.month > 0
	case 'a', 'A':
		return len(m.skip(isLetter, 10)) > 0
	case 'H', 'I':
		return m.number(&m.hour, 1, 2)
	case 'M':
		return m.number(&m.minute, 1, 2)
	case 'S':
		return m.seconds(rest)
	case 'f':
		return m.fraction()
	case 'p':
		return m.halfOfDay()
	case 'z', 'Z':
		return m.zone() || len(m.skip(isUpper, 5)) >= 3
	case 's':
		return m.sinceEpoch()
	case 'F':
		return m.layout("%Y-%m-%d")
	case 'T':
		return m.layout("%H:%M:") && m.seconds(rest)
	}
	return name == '%' && m.literal('%')
}

func (m *matcher) peek(ahead int) byte { return byteAt(m.text, m.at+ahead) }

func (m *matcher) literal(c byte) bool {
	if m.at >= len(m.text) || m.text[m.at] != c {
		return false
	}
	m.at++
	return true
}

// skip passes and returns at most so many bytes of a class.
func (m *matcher) skip(class func(byte) bool, most int) []byte {
	start := m.at
	for m.at-start < most && class(m.peek(0)) {
		m.at++
	}
	return m.text[start:m.at]
}

// optional reads something that may follow, also after one space. read must change nothing if it fails.
func (m *matcher) optional(read func() bool) {
	start := m.at
	m.gap()
	if !read() {
		m.at = start
	}
}

func (m *matcher) number(to *int, least, most int) bool {
	digits := m.skip(isDigit, most)
	*to = int(scaled(digits, len(digits)))
	return len(digits) >= least
}

// seconds reads their fraction too, unless the rest of the layout does.
func (m *matcher) seconds(rest string) bool {
	ok := m.number(&m.second, 1, 2)
	if isOneOf(m.peek(0), ".,") && isDigit(m.peek(1)) && !strings.Contains(rest, "%f") {
		m.at++
		m.fraction()
	}
	return ok
}

func (m *matcher) fraction() bool {
	digits := m.skip(isDigit, len(m.text))
	if !m.epoch {
		m.nanos = scaled(digits, 9)
	}
	return len(digits) > 0
}

func (m *matcher) sinceEpoch() bool {
	start := m.at
	m.skip(isDigit, 20)
	if m.peek(0) == '.' && isDigit(m.peek(1)) {
		m.at = skipDigits(m.text, m.at+1)
	}
	m.nanos, m.epoch = parseEpoch(m.text[start:m.at])
	return m.epoch
}

func (m *matcher) halfOfDay() bool {
	word := string(m.text[m.at:min(m.at+2, len(m.text))])
	known := word == "AM" || word == "PM" || word == "am" || word == "pm"
	if !known || !endsWord(m.text, m.at+2) {
		return m.version3 && m.otherHalfOfDay()
	}
	m.half, m.at = m.peek(0)|0x20, m.at+2
	return true
}

// zoneMinutes has the abbreviations that count as a zone. CST and IST are missing, because each is common for several.
var zoneMinutes = map[string]int{
	"Z": 0, "UT": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 60, "BST": 60, "CET": 60, "CEST": 120, "EET": 120, "EEST": 180,
	"SAST": 120, "MSK": 180, "HKT": 480, "SGT": 480, "AWST": 480, "JST": 540, "KST": 540, "ACST": 570, "ACDT": 630,
	"AEST": 600, "AEDT": 660, "NZST": 720, "NZDT": 780, "EST": -300, "EDT": -240, "CDT": -300, "MST": -420, "MDT": -360,
	"PST": -480, "PDT": -420, "AKST": -540, "AKDT": -480, "HST": -600, "AST": -240, "ADT": -180, "NST": -210, "NDT": -150,
	"WAT": 60, "CAT": 120, "EAT": 180, "IDT": 180, "PKT": 300, "WIB": 420, "WITA": 480, "WIT": 540,
}

// homonyms are the zones that mean something else by one of those abbreviations.
var homonyms = map[string]string{"Asia/Manila": "PST", "America/Havana": "CDT", "Cuba": "CDT"}

func (m *matcher) zoneOfVersion2() bool {
	start := m.at
	name := m.skip(isUpper, 5)
	minutes, ok := zoneMinutes[string(name)]
	takesOffset := len(name) == 0 || string(name) == "UTC" || string(name) == "GMT"
	if takesOffset && isOneOf(m.peek(0), "+-") && isDigit(m.peek(1)) {
		offset, valid := m.numericZone()
		if valid && !isWord(m.peek(0)) {
			minutes, ok = offset, true
		} else {
			m.at = start + len(name)
		}
	}
	if !ok || isWord(m.peek(0)) {
		m.at = start
		return false
	}
	m.offset, m.hasZone, m.zoneName = minutes*60, true, name
	return true
}

func (m *matcher) numericZone() (minutes int, ok bool) {
	sign, hours := m.peek(0), 0
	m.at++
	ok = m.number(&hours, 2, 2)
	if m.peek(0) == ':' && digitsAt(m.text, m.at+1, 2) >= 0 {
		m.at++
	}
	if digitsAt(m.text, m.at, 2) >= 0 {
		m.number(&minutes, 2, 2)
	}
	ok = ok && hours <= 14 && minutes%15 == 0 && minutes < 60
	if sign == '-' {
		return -hours*60 - minutes, ok
	}
	return hours*60 + minutes, ok
}

var monthNames = bytes.Fields([]byte("january february march april may june july august september october november december"))

// monthOf returns the number of the month whose name begins with three or more letters, or 0.
func monthOf(word []byte) int {
	for i, name := range monthNames {
		if len(word) >= 3 && len(word) <= len(name) && bytes.EqualFold(word, name[:len(word)]) {
			return i + 1
		}
	}
	return 0
}

// endsWord reports whether a word ends at an offset, and is not the start of a name such as pm-1 or 2001:db8::1.
func endsWord(text []byte, at int) bool {
	if isOneOf(byteAt(text, at), "-._:") {
		at++
	}
	return !isWord(byteAt(text, at))
}

// byteAt returns 0 outside the text.
func byteAt(text []byte, at int) byte {
	if at < 0 || at >= len(text) {
		return 0
	}
	return text[at]
}

func isDigit(c byte) bool             { return c-'0' < 10 }
func isUpper(c byte) bool             { return c-'A' < 26 }
func isLetter(c byte) bool            { return (c|0x20)-'a' < 26 }
func isWord(c byte) bool              { return isDigit(c) || isLetter(c) }
func isBlank(c byte) bool             { return c == ' ' || c == '\t' }
func isOneOf(c byte, set string) bool { return strings.IndexByte(set, c) >= 0 }
