package events

// These are the rules of version 1, on which version 2 builds.
// How an event's time is found decides where it must be filed, so a change to this file requires a new media type.

import (
	"bytes"
	"math"
	"slices"
	"time"
)

// TimeFields returns the fields in which a stream without a time field looks for the time, in that order. Version 2
// tries further fields after them.
func TimeFields() []string { return append([]string{}, timeFields...) }

var timeFields = []string{
	"@timestamp", "timestamp", "time", "ts", "Timestamp", "Time", "eventTime", "event_time", "requestReceivedTimestamp",
	"__REALTIME_TIMESTAMP", "timeUnixNano", "timereported", "ISODATE", "published", "created_at", "createdAt", "datetime", "date", "@t",
}

// maxSeconds is the start of the year 2262. Earlier times have nanoseconds that fit in 63 bits.
const maxSeconds = 9214646400

func (e *Event) findTime(field string) (nanos int64, zoneless, ok bool) {
	read := func(value []byte) bool {
		text := textOf(value)
		if nanos, zoneless, ok = parseCalendar(text); !ok {
			nanos, ok = parseEpoch(text)
		}
		return ok
	}
	switch {
	case !e.IsJSON():
		return timeOfText(e.Line)
	case field != "":
		e.visit(field, read)
		return nanos, zoneless, ok
	}
	members := e.membersFor(func(name []byte) bool { return slices.Contains(timeFields, string(name)) }) // none has a dot
	for _, name := range timeFields {
		if visitMembers(members, name, read) {
			break
		}
	}
	return nanos, zoneless, ok
}

// timeOfText reads the first word of a line, after the priority and version of RFC 5424 if it has them.
func timeOfText(line []byte) (nanos int64, zoneless, ok bool) {
	if end := skipDigits(line, 1); len(line) > 0 && line[0] == '<' && end > 1 && bytes.HasPrefix(line[end:], []byte(">")) {
		line = bytes.TrimPrefix(line[end+1:], []byte("1 "))
	}
	word, _, _ := bytes.Cut(line, []byte(" "))
	return parseCalendar(word)
}

// digitsAt returns the number that n digits spell, or -1.
func digitsAt(b []byte, i, n int) (number int) {
	if i+n > len(b) || skipDigits(b[:i+n], i) != i+n {
		return -1
	}
	for _, c := range b[i : i+n] {
		number = number*10 + int(c-'0')
	}
	return number
}

// parseCalendar reads a time of RFC 3339, and the variants that logs have: a blank for the T, a decimal comma, a blank before
// the zone, a zone of the form +hhmm, +hh or UTC, and no zone.
func parseCalendar(b []byte) (nanos int64, zoneless, ok bool) {
	if len(b) < 19 || b[4] != '-' || b[7] != '-' || b[10]|0x20 != 't' && b[10] != ' ' || b[13] != ':' || b[16] != ':' {
		return 0, false, false
	}
	year, month, day := digitsAt(b, 0, 4), digitsAt(b, 5, 2), digitsAt(b, 8, 2)
	hour, minute, second := digitsAt(b, 11, 2), digitsAt(b, 14, 2), digitsAt(b, 17, 2)
	if year < 1970 || month < 1 || month > 12 || day < 1 || min(hour, minute, second) < 0 || hour > 23 || minute > 59 || second > 60 {
		return 0, false, false
	}
	date := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	if day > 28 && date.Day() != day {
		return 0, false, false
	}
	if b = b[19:]; len(b) > 1 && (b[0] == '.' || b[0] == ',') && b[1]-'0' < 10 {
		end := skipDigits(b, 1)
		nanos, b = scaled(b[1:end], 9), b[end:]
	}
	offset, ok := parseZone(b)
	seconds := date.Unix() + int64(hour*3600+minute*60+second-offset)
	if !ok || seconds < 0 || seconds >= maxSeconds {
		return 0, false, false
	}
	return seconds*1e9 + nanos, len(b) == 0, true
}

// parseZone returns how many seconds a zone is ahead of UTC.
func parseZone(b []byte) (offset int, ok bool) {
	if len(b) == 0 {
		return 0, true
	}
	if b = bytes.TrimPrefix(b, []byte(" ")); string(b) == "Z" || string(b) == "z" || string(b) == "UTC" {
		return 0, true
	}
	hours, minutes := digitsAt(b, 1, 2), -1
	switch {
	case len(b) == 3:
		minutes = 0
	case len(b) == 5, len(b) == 6 && b[3] == ':':
		minutes = digitsAt(b, len(b)-2, 2)
	}
	if hours < 0 || hours > 23 || minutes < 0 || minutes > 59 || b[0] != '+' && b[0] != '-' {
		return 0, false
	}
	if offset = hours*3600 + minutes*60; b[0] == '-' {
		offset = -offset
	}
	return offset, true
}

// scaled returns the number that the first n digits spell. Missing digits are zeros.
func scaled(digits []byte, n int) (number int64) {
	for i := range n {
		if number *= 10; i < len(digits) {
			number += int64(digits[i] - '0')
		}
	}
	return number
}

// parseEpoch reads a JSON number of seconds, milliseconds, microseconds or nanoseconds since 1970. The number of digits
// before its point tells the unit, so it cannot be earlier than March 1973.
func parseEpoch(b []byte) (nanos int64, ok bool) {
	if len(b) == 0 || b[0] < '1' || b[0] > '9' || endOfNumber(b, 0) != len(b) {
		return 0, false
	}
	point := skipDigits(b, 0)
	digits := b
	if at := bytes.IndexAny(b, "eE"); at >= 0 {
		exponent, fits := parseExponent(b[at+1:])
		if !fits {
			return 0, false
		}
		digits, point = b[:at], point+exponent
	}
	if point < 9 || point > 19 || point%3 == 2 {
		return 0, false
	}
	whole, fraction, _ := bytes.Cut(digits, []byte("."))
	var buffer [32]byte
	digits = append(append(buffer[:0], whole...), fraction...)
	width := 9 + point%3 // of the seconds
	seconds := scaled(digits, width)
	if seconds >= maxSeconds {
		return 0, false
	}
	return seconds*1e9 + scaled(digits[min(width, len(digits)):], 9), true
}

// parseExponent reads the exponent of a valid number, and reports whether it fits in 8 bits.
func parseExponent(b []byte) (exponent int, fits bool) {
	digits := bytes.TrimLeft(b, "+-0")
	if len(digits) > 3 {
		return 0, false
	}
	exponent = digitsAt(digits, 0, len(digits))
	if b[0] == '-' {
		exponent = -exponent
	}
	return exponent, exponent >= math.MinInt8 && exponent <= math.MaxInt8
}
