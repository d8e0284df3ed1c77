package cli

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"graven/internal/format/duration"
	"graven/internal/format/keyprefix"
	"graven/internal/format/record"
	"graven/internal/format/shellword"
)

// KeyPrefix marks a key that is not UTF-8, here and in all output.
const KeyPrefix = keyprefix.Encoded

// ParseKey reads a key from the command line.
func ParseKey(s string) ([]byte, error) {
	if s == "" {
		return nil, Usage("a key must have at least one byte")
	}
	return ParsePrefix(s)
}

// ParsePrefix reads what keys begin with, which may be nothing.
func ParsePrefix(s string) ([]byte, error) {
	prefix, err := keyprefix.Parse(s)
	if err != nil {
		return nil, Usage("%w", err)
	}
	return prefix, nil
}

// FormatKey writes a key so that ParseKey reads it back, on one line, and so
// that nobody takes it for another.
func FormatKey(key []byte) string {
	s := string(key)
	if Plain(s) && !strings.HasPrefix(s, KeyPrefix) {
		return s
	}
	return encodeKey(key)
}

func encodeKey(key []byte) string { return KeyPrefix + base64.StdEncoding.EncodeToString(key) }

// Plain reports whether a text can be shown as it is: it is UTF-8, on one line,
// and what is seen of it is all of it.
func Plain(s string) bool {
	return utf8.ValidString(s) && OneLine(s) == s && strings.TrimSpace(s) == s
}

func ParseTime(at string, now time.Time) (time.Time, error) {
	if t, err := ParseInstant(at); err == nil {
		return t, nil
	}
	if t, err := duration.Before(at, now); err == nil && !t.After(now) {
		return t, nil
	}
	return time.Time{}, Usage("position %q: expected a seq (1234), a time (2026-11-21T12:00:00Z), a date (2026-11-21), or an age (90m, 2h, 3d)", at)
}

// ParseInstant reads an RFC 3339 time, or a date, which means its end in UTC.
func ParseInstant(s string) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339, s); err == nil {
		return t, nil
	}
	t, err := time.Parse(time.DateOnly, s)
	return t.AddDate(0, 0, 1).Add(-time.Nanosecond), err
}

// ParseMoment cuts a seq from 1, a time in UTC, or a date, which means its end, off
// what stands behind it and a colon. An age would be another time every day.
func ParseMoment(s string) (m record.Moment, rest string, ok bool) {
	text, rest, ok := strings.Cut(s, ":")
	if AllDigits(text) {
		seq, err := strconv.ParseUint(text, 10, 64)
		return record.Moment{At: seq}, rest, ok && err == nil && seq > 0
	}
	if strings.Contains(text, "T") { // a time has colons of its own
		text, rest, ok = strings.Cut(s, "Z:")
		text += "Z"
	}
	t, err := ParseInstant(text)
	return record.Moment{Time: t}, rest, ok && err == nil && t.Year() > 0 && !t.IsZero()
}

// ParseAgo reads a duration that is not negative.
func ParseAgo(s string) (time.Duration, error) {
	d, err := duration.Fixed(s)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("duration %q", s)
	}
	return d, nil
}

func AllDigits(s string) bool {
	return s != "" && strings.Trim(s, "0123456789") == ""
}

// FormatBytes writes a number of bytes for people.
func FormatBytes(n int64) string {
	const unit = 1024
	if n < unit {
		return fmt.Sprintf("%d B", n)
	}
	v, i := float64(n), -1
	for v >= unit && i < 4 {
		v, i = v/unit, i+1
	}
	return fmt.Sprintf("%.1f %ciB", v, "KMGTP"[i])
}

func FormatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// Quote quotes a word for a shell where it must be.
func Quote(s string) string { return shellword.Quote(s) }

// Quoted writes a word for the shell, in single quotes whatever it is.
func Quoted(s string) string { return shellword.Always(s) }

// Shortened is the beginning of a text that may be long.
func Shortened[T string | []byte](text T) string {
	const most = 60
	if len(text) > most {
		return fmt.Sprintf("%s… (%d bytes)", text[:most], len(text))
	}
	return string(text)
}

// FormatActor writes an actor's name, which may be empty.
func FormatActor(name string) string {
	if name == "" || !Plain(name) {
		return fmt.Sprintf("%q", name)
	}
	return name
}

func ParseSeq(s string) (uint64, error) {
	seq, err := strconv.ParseUint(s, 10, 53)
	if err != nil {
		return 0, Usage("seq %q: expected a record number", s)
	}
	return seq, nil
}

// CountOf writes a number with its noun: "1 key", "2 keys".
func CountOf[N int | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
