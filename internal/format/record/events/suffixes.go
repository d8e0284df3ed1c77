package events

// This file reads what follows a time of day by the rules of version 3 (docs/format.md §54.7): the half of the day, and the
// offset from UTC. It is part of the stored format: a change requires a new media type.

import (
	"bytes"
	"slices"
	"strings"
)

var (
	// wideSpaces are what ICU puts in place of a space or around an offset, also as escapes in a line that is not an object.
	wideSpaces = []string{"\u00a0", "\u2009", "\u200e", "\u200f", "\u202f", `\u00a0`, `\u00A0`, `\u202f`, `\u202F`, `\xa0`}
	minusSigns = []string{"-", "\u2212", "\u2013", `\u2212`}

	morningWords = strings.Fields("上午 午前 오전 π.μ. ص vorm.")
	eveningWords = strings.Fields("下午 午後 오후 μ.μ. م nachm.")
	// These may also be other words, so they only cause a doubt.
	morningHints = strings.Split("fm,SA,PG,ÖÖ,ap.,p.d.,dop.,de.,凌晨,at night,midnight", ",")
	eveningHints = strings.Split("PTG,P,em,CH,ÖS,ip.,m.d.,odp.,du.,晚上,at night,in the afternoon,in the evening", ",")
)

// oneOf passes the first of some words that follows.
func (m *matcher) oneOf(words []string) bool {
	rest, first := m.text[m.at:], m.peek(0)
	for _, word := range words {
		if word[0] == first && len(rest) >= len(word) && string(rest[:len(word)]) == word {
			m.at += len(word)
			return true
		}
	}
	return false
}

// wide passes up to three wide spaces, and reports whether there were any.
func (m *matcher) wide() bool {
	n := 0
	for m.version3 && n < 3 && (m.peek(0) >= 0x80 || m.peek(0) == '\\') && m.oneOf(wideSpaces) {
		n++
	}
	return n > 0
}

// gap passes at most one space, and the wide spaces around it.
func (m *matcher) gap() bool {
	start := m.at
	m.wide()
	m.literal(' ')
	m.wide()
	return m.at > start
}

// layoutSpace reads a space of a layout, which is between before and after.
func (m *matcher) layoutSpace(before, after string) bool {
	if m.peek(0) == ' ' && isDigit(m.peek(1)) { // as nearly always
		m.at++
		return true
	}
	beforeClock := strings.HasSuffix(before, "%Y") && strings.HasPrefix(after, "%T")
	if beforeClock {
		m.oneOf([]string{",", " at"})
	}
	start := m.at
	m.wide()
	m.skip(isBlank, len(m.text))
	m.wide()
	if m.at > start || strings.HasSuffix(before, " ") {
		return true
	}
	return strings.HasPrefix(after, "%p")
}

// latinHalf passes AM or PM in any case, with or without dots. It returns 'a' or 'p', or 0 after passing anything.
func (m *matcher) latinHalf() (half byte, dotted bool) {
	if half = m.peek(0) | 0x20; half != 'a' && half != 'p' {
		return 0, false
	}
	m.at++
	if dotted = m.literal('.'); dotted {
		m.gap()
	}
	if !m.literal('m') && !m.literal('M') {
		return 0, false
	}
	return half, dotted
}

// otherHalfOfDay reads the spellings that version 2 lacks.
func (m *matcher) otherHalfOfDay() bool {
	start := m.at
	half, dotted := m.latinHalf()
	if half != 0 && (endsWord(m.text, m.at) || m.probeOffset().full) {
		if dotted {
			m.literal('.')
		}
		m.half = half
		return true
	}
	for i, words := range [...][]string{morningWords, eveningWords} {
		if m.at = start; m.oneOf(words) && m.endsForeignWord() {
			m.half = "ap"[i]
			return true
		}
	}
	m.at = start
	return false
}

// endsForeignWord reports whether no letter of any script follows.
func (m *matcher) endsForeignWord() bool {
	probe := *m
	return probe.wide() || !isWord(m.peek(0)) && m.peek(0) < 0x80
}

// offsetText is something that is written like an offset from UTC. Its zero value is nothing.
type offsetText struct {
	minutes, end int
	named        bool // it follows UTC or GMT
	// read says that it counts as the zone, and doubt that the zone may be wrong. It can have both.
	read, doubt bool
	full        bool // it is valid, and has minutes and either a colon or a leading zero
}

func (m *matcher) utcName() bool {
	start := m.at
	name := m.skip(isLetter, 4)
	if bytes.EqualFold(name, []byte("UTC")) || bytes.EqualFold(name, []byte("GMT")) || bytes.EqualFold(name, []byte("UT")) {
		return true
	}
	m.at = start
	return false
}

// probeOffset examines what follows, and passes nothing.
func (m *matcher) probeOffset() (o offsetText) {
	if c := m.peek(0); c < 0x80 && !isOneOf(c, `+-\UuGg`) {
		return o
	}
	p := *m
	o.named = p.utcName()
	spaced := o.named && p.gap()
	plus := p.literal('+')
	if !plus && !p.oneOf(minusSigns) {
		return offsetText{}
	}
	loose := o.named && p.literal(' ')
	digits := p.skip(isDigit, len(p.text))
	if len(digits) == 0 {
		return offsetText{}
	}
	hours, minutes, separator := digits, []byte(nil), byte(0)
	switch {
	case len(digits) > 2:
		hours, minutes = digits[:len(digits)-2], digits[len(digits)-2:]
	case isOneOf(p.peek(0), ":.") && isDigit(p.peek(1)):
		separator = p.peek(0)
		p.at++
		minutes = p.skip(isDigit, len(p.text))
	}
	next := p.peek(0)
	shaped := len(digits) <= 4 && !isLetter(next)
	valid := shaped && scaled(hours, len(hours)) <= 14 && slices.Contains([]string{"", "00", "15", "30", "45"}, string(minutes))
	if valid {
		o.minutes = int(scaled(hours, len(hours))*60 + scaled(minutes, 2))
	}
	if o.end = p.at; !plus {
		o.minutes = -o.minutes
	}
	o.full = valid && (separator == ':' || len(digits) == 4 && digits[0] == '0')
	switch {
	case loose && !plus: // the sign is probably a dash
		o.doubt = valid && separator == ':' && next != ':'
	case o.named && valid:
		o.read, o.doubt = true, spaced && !plus && minutes == nil && next == ' ' // it may be a negative number
	case o.named:
		o.doubt = plus || shaped
	case valid && (separator == ':' || separator == 0 && len(digits)%2 == 0 || p.at == len(p.text) || isOneOf(next, `"']`)):
		beforeWord := next == ' ' && p.peek(1)-'a' < 26
		o.read, o.doubt = true, m.peek(-1) == ' ' && minutes == nil && beforeWord // it may be a number, as in "-10 points"
	case separator == '.':
		o.doubt = shaped && len(digits) == 2
	default:
		o.doubt = shaped && (plus || separator == ':' || len(digits) == 1)
	}
	return o
}

// zone reads a zone by the matcher's version.
func (m *matcher) zone() bool {
	if !m.version3 {
		return m.zoneOfVersion2()
	}
	o := m.probeOffset()
	if o.doubt {
		m.doubt = UnreadZone
	}
	found := m.zoneOfVersion2()
	if o.read && (!found || m.at != o.end || m.offset != o.minutes*60) {
		m.at, m.offset, m.hasZone, m.zoneName = o.end, o.minutes*60, true, nil
	}
	return found || o.read
}

// suffixes reads the half of the day and the zone that the layout lacked, and notes a doubt if either seems to be left over.
func (m *matcher) suffixes() {
	start, hadHalf, hadZone := m.at, m.half != 0, m.hasZone
	if m.peek(0) == ':' && isDigit(m.peek(1)) { // milliseconds, or seconds that the layout lacks
		m.at = skipDigits(m.text, m.at+1)
		if isOneOf(m.peek(0), ".,") && isDigit(m.peek(1)) {
			m.at = skipDigits(m.text, m.at+1)
		}
	}
	clockEnd := m.at
	if !hadHalf {
		m.optional(m.halfOfDay)
	}
	zoneStart := m.at
	if !hadZone {
		m.optional(m.zone)
	}
	if !m.hasZone {
		m.farZone()
	}
	attachedZone := m.hasZone && !hadZone && !isOneOf(byteAt(m.text, zoneStart), " \t,[(")
	if m.half == 0 && !attachedZone && m.leavesHalf() {
		m.doubt = UnreadHalf
	}
	if m.leavesOffset() {
		m.doubt = UnreadZone
	}
	if m.at == clockEnd {
		m.at = start
	}
}

func isSeparator(c byte) bool { return c == ' ' || c == '\t' || c == ',' || c == '[' || c == '(' }

// farZone reads an offset with a name after some separators, as in 9:14:00 [GMT+8].
func (m *matcher) farZone() {
	start := m.at
	m.skip(isSeparator, 4)
	if o := m.probeOffset(); o.named && o.read {
		m.zone()
		return
	} else if o.named && o.doubt {
		m.doubt = UnreadZone
	}
	m.at = start
}

// leavesOffset reports whether an offset follows that is not the one that was read, as in Z+08:00 or CST +0800.
func (m *matcher) leavesOffset() bool {
	start := m.at
	m.skip(isSeparator, 4)
	if !m.hasZone && m.oneOf([]string{"CST", "IST"}) {
		m.skip(isSeparator, 4)
	}
	o := m.probeOffset()
	m.at = start
	return o.full && o.read && (!m.hasZone || m.offset != o.minutes*60)
}

// leavesHalf reports whether something follows that would change the hour if it meant a half of the day.
func (m *matcher) leavesHalf() bool {
	if m.hour > 12 {
		return false
	}
	changes, hints := byte('p'), eveningHints
	if m.hour == 12 {
		changes, hints = 'a', morningHints
	}
	if m.peek(0)|0x20 == changes && !isWord(m.peek(1)) {
		return true
	}
	p := *m
	if p.gap(); p.oneOf(hints) && p.endsForeignWord() && endsWord(p.text, p.at) {
		return true
	}
	p.at = m.at
	p.skip(func(c byte) bool { return c != 0 && !isWord(c) }, 9) // such as a wide space that was lost in another encoding
	lower := !isUpper(p.peek(0))
	half, _ := p.latinHalf()
	isName := lower && p.peek(0) != ':' && !endsWord(p.text, p.at) // such as the host pm-1
	return half == changes && !isWord(p.peek(0)) && !isName
}
