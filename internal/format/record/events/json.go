package events

// This file reads JSON (RFC 8259) without building values, because a search reads every byte of its hours. Like
// encoding/json, it accepts bytes in strings that are not UTF-8.

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxDepth is how deeply objects and arrays may nest. A deeper line is text.
const maxDepth = 256

// member is one of an object, with its name decoded, or an element of an array.
type member struct{ name, value []byte }

// ordinary has the bytes that stand for themselves in a string.
var ordinary = func() (table [256]bool) {
	for c := range table {
		table[c] = c >= ' ' && c != '"' && c != '\\'
	}
	return table
}()

func skipSpace(b []byte, i int) int {
	for i < len(b) && b[i] <= ' ' && (b[i] == ' ' || b[i] == '\t' || b[i] == '\r' || b[i] == '\n') {
		i++
	}
	return i
}

func skipDigits(b []byte, i int) int {
	for i < len(b) && b[i]-'0' < 10 {
		i++
	}
	return i
}

// The functions whose names begin with "end" return the offset after what begins at i, or -1 if that is malformed.

func endOfString(b []byte, i int) (end int, escaped bool) {
	for i++; ; escaped = true {
		for i < len(b) && ordinary[b[i]] {
			i++
		}
		switch {
		case i < len(b) && b[i] == '"':
			return i + 1, escaped
		case i+1 >= len(b) || b[i] != '\\':
			return -1, false
		case b[i+1] == 'u' && codeUnit(b[i:]) >= 0:
			i += 6
		case isOneOf(b[i+1], shortEscapes):
			i += 2
		default:
			return -1, false
		}
	}
}

// codeUnit returns the number in an escape such as \u00e9 at the start of b, or -1.
func codeUnit(b []byte) rune {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return -1
	}
	n, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}

func endOfNumber(b []byte, i int) int {
	if b[i] == '-' {
		i++
	}
	end := skipDigits(b, i)
	if end == i || b[i] == '0' && end > i+1 {
		return -1
	}
	if end < len(b) && b[end] == '.' {
		if i, end = end+1, skipDigits(b, end+1); end == i {
			return -1
		}
	}
	if end < len(b) && b[end]|0x20 == 'e' {
		if i = end + 1; i < len(b) && (b[i] == '+' || b[i] == '-') {
			i++
		}
		if end = skipDigits(b, i); end == i {
			return -1
		}
	}
	return end
}

func endOfWord(b []byte, i int, word string) int {
	if end := i + len(word); end <= len(b) && string(b[i:end]) == word {
		return end
	}
	return -1
}

func endOfValue(b []byte, i, depth int) int {
	if i >= len(b) {
		return -1
	}
	switch b[i] {
	case '"':
		end, _ := endOfString(b, i)
		return end
	case '{', '[':
		return endOfList(b, i, depth+1, nil)
	case 't':
		return endOfWord(b, i, "true")
	case 'f':
		return endOfWord(b, i, "false")
	case 'n':
		return endOfWord(b, i, "null")
	}
	return endOfNumber(b, i)
}

// endOfList is for an object or an array. It calls each with the members, unless that is nil, and gives up if each
// returns false.
func endOfList(b []byte, i, depth int, each func(member) bool) int {
	object, closing := b[i] == '{', b[i]+2 // in ASCII, } and ] come two after { and [
	if i = skipSpace(b, i+1); depth > maxDepth || i >= len(b) {
		return -1
	}
	if b[i] == closing {
		return i + 1
	}
	for {
		var name []byte
		if object {
			if name, i = readName(b, i, each != nil); i < 0 {
				return -1
			}
		}
		end := endOfValue(b, i, depth)
		if end < 0 {
			return -1
		}
		if each != nil && !each(member{name, b[i:end]}) {
			return -1
		}
		switch i = skipSpace(b, end); {
		case i < len(b) && b[i] == closing:
			return i + 1
		case i >= len(b) || b[i] != ',':
			return -1
		}
		i = skipSpace(b, i+1)
	}
}

// readName returns the name of a member and the offset of its value, which is -1 if it is malformed.
func readName(b []byte, i int, decode bool) (name []byte, value int) {
	if i >= len(b) || b[i] != '"' {
		return nil, -1
	}
	end, escaped := endOfString(b, i)
	if end < 0 {
		return nil, -1
	}
	if name = b[i+1 : end-1]; escaped && decode {
		name = unescape(name)
	}
	if i = skipSpace(b, end); i >= len(b) || b[i] != ':' {
		return nil, -1
	}
	return name, skipSpace(b, i+1)
}

// unescape replaces the escapes in valid JSON text. Half of a surrogate pair becomes U+FFFD.
func unescape(b []byte) []byte {
	if bytes.IndexByte(b, '\\') < 0 {
		return b
	}
	return appendUnescaped(make([]byte, 0, len(b)), b)
}

// The letters of the escapes other than \u, and the bytes that they stand for.
const shortEscapes, shortEscaped = `"\/bfnrt`, "\"\\/\b\f\n\r\t"

// appendUnescaped is [unescape] for any bytes. A backslash that begins no escape stays.
func appendUnescaped(out, b []byte) []byte {
	for {
		at := bytes.IndexByte(b, '\\')
		if at < 0 {
			return append(out, b...)
		}
		out, b = append(out, b[:at]...), b[at:]
		if short := strings.IndexByte(shortEscapes, byteAt(b, 1)); short >= 0 {
			out, b = append(out, shortEscaped[short]), b[2:]
			continue
		}
		r := codeUnit(b)
		if r < 0 {
			out, b = append(out, '\\'), b[1:]
			continue
		}
		b = b[6:]
		if pair := utf16.DecodeRune(r, codeUnit(b)); pair != utf8.RuneError {
			r, b = pair, b[6:]
		}
		out = utf8.AppendRune(out, r)
	}
}

// textOf returns the content of a string, and any other value as it is written.
func textOf(value []byte) []byte {
	if value[0] == '"' {
		return unescape(value[1 : len(value)-1])
	}
	return value
}
