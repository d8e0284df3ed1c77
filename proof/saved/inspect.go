package saved

import (
	"bytes"
	"cmp"
	"encoding/base64"
)

// The functions here explain a file that was refused. They know only the rough shape of its lines,
// and return nil if they find nothing, which leaves the parser's own error.

// The first lines of files, without their version.
const (
	keyHeader      = "graven-proof "
	recordHeader   = "c2sp.org/tlog-proof@v"
	rowsHeader     = "graven-rows "
	proposalHeader = "graven-proposal "
)

const (
	emDash   = "— " // begins a signature line
	digits   = "0123456789"
	letters  = "abcdefghijklmnopqrstuvwxyz"
	hashLen  = 44 // characters of base64
	longLine = 40 // no program wraps shorter lines
)

func isHeader(line []byte) bool {
	stem := string(bytes.TrimRight(line, digits))
	return len(stem) < len(line) && (stem == keyHeader || stem == recordHeader || stem == rowsHeader || stem == proposalHeader)
}

// headerIndex returns the offset of the first header of a file in text, or -1. The space in it may
// have become a no-break space.
func headerIndex(text []byte) int {
	first := -1
	for _, header := range []string{keyHeader + "1", recordHeader + "1", rowsHeader + "1", rowsHeader + "2", rowsHeader + "3", proposalHeader + "1"} {
		for _, form := range [][]byte{[]byte(header), bytes.Replace([]byte(header), []byte(" "), []byte("\u00a0"), 1)} {
			if i := bytes.Index(text, form); i >= 0 {
				first, text = i, text[:i]
			}
		}
	}
	return first
}

// lines is a cursor in normalized text.
type lines struct {
	line, rest []byte
	number     int
}

func (l *lines) next() bool {
	if len(l.rest) == 0 {
		return false
	}
	l.line, l.rest, _ = bytes.Cut(l.rest, []byte("\n"))
	l.number++
	return true
}

// blame returns the error for the current line, which is wrong. It names fallback if the line shows
// no other cause.
func (l *lines) blame(fallback damage) error {
	if len(l.line) == 0 {
		return blankLines.at(l.number)
	}
	if len(l.rest) == 0 && fallback == malformed {
		fallback = truncated
	}
	return cmp.Or(inspectCharacters(l.line), fallback).at(l.number)
}

// brokenOff returns the error for a current line that lacks its end.
func (l *lines) brokenOff() error {
	if len(l.rest) == 0 {
		return truncated.at(l.number)
	}
	return breakOf(l.line).at(l.number)
}

// inspectStart checks that text begins with a header, and returns a cursor on that line. The cursor
// is nil if there is no header.
func inspectStart(text []byte) (*lines, error) {
	if err := inspectContainer(text); err != nil {
		return nil, err
	}
	at := headerIndex(text)
	if at < 0 {
		if key := bytes.Index(text, []byte(signingKeyPrefix)); key >= 0 { // the parser's error would quote it
			return nil, signingKey.at(lineAt(text, key))
		}
		return nil, nil
	}
	start := bytes.LastIndexByte(text[:at], '\n') + 1
	l := &lines{rest: text[start:], number: lineAt(text, start) - 1}
	l.next()
	switch {
	case isHeader(l.line) && start == 0:
		return l, nil
	case isHeader(l.line) && len(bytes.TrimSpace(text[:start])) == 0:
		return nil, blankLines.at(1)
	case isHeader(l.line):
		return nil, cmp.Or(encodingOf(text), textBefore).at(l.number)
	case contains(l.line, `1\n`):
		return nil, inJSON.at(l.number)
	case at > start:
		return nil, l.blame(textBefore)
	}
	return nil, l.blame(wrapped) // the lines were joined
}

// encodingOf recognizes the source of a mail message, which removing its headers would not repair.
func encodingOf(text []byte) damage {
	if contains(text, "\n=E2=80=94") {
		return quotedPrintable
	}
	return intact
}

func inspectProof(text []byte) error {
	l, err := inspectStart(text)
	if l == nil || hasPrefix(l.line, proposalHeader) {
		return err
	}
	for {
		if err := l.inspectBody(); err != nil {
			return err
		}
		if err := l.inspectNote(); err != nil || !hasPrefix(l.rest, "rows ") {
			return err
		}
	}
}

func inspectProposal(text []byte) error {
	l, err := inspectStart(text)
	if l == nil || !hasPrefix(l.line, proposalHeader) {
		return err
	}
	for previous := *l; l.next(); previous = *l {
		if err := l.inspectField(previous); err != nil {
			return err
		}
	}
	if !contains(text, "\ndocument ") || endsInsideSignature(text) {
		return truncatedAtEnd(text)
	}
	return nil
}

func inspectCheckpoint(text []byte) error {
	if err := inspectContainer(text); err != nil || headerIndex(text) == 0 {
		return err
	}
	if hasPrefix(text, "{") && contains(text, `\n\n`) {
		return inJSON.at(1)
	}
	return (&lines{rest: text}).inspectNote()
}

// inspectBody reads the lines of a proof up to the blank line before its checkpoint.
func (l *lines) inspectBody() error {
	hashes := false // only hashes are left
	for previous := *l; l.next(); previous = *l {
		switch {
		case hashes && len(l.line) == 0:
			return nil
		case hashes && isHash(l.line), isHeader(l.line):
		case hashes && len(l.rest) > 0 && !contains(l.rest, "\n\n") && contains(l.rest, "\n"+emDash):
			return l.blame(blankLines)
		case hashes:
			return l.blame(malformed)
		default:
			if err := l.inspectField(previous); err != nil {
				return err
			}
			hashes = hasPrefix(l.line, "sum ", "index ")
		}
	}
	return truncated.at(l.number)
}

// inspectField checks that the current line is a word and a value.
func (l *lines) inspectField(previous lines) error {
	afterWord := bytes.TrimLeft(l.line, letters)
	value, isField := bytes.CutPrefix(afterWord, []byte(" "))
	if isField = isField && len(afterWord) < len(l.line); !isField {
		switch {
		case len(l.line) == 0 || len(l.rest) == 0 && !hasPrefix(previous.line, "sig "):
			return l.blame(malformed)
		case len(afterWord) == 0 && len(l.line) < longLine:
			return l.brokenOff()
		case len(previous.line) >= longLine || hasSuffix(previous.line, " ") || hasPrefix(l.line, "{"):
			if cause := inspectCharacters(l.line); cause != intact && cause != quotedPrintable && cause != trailingSpace {
				return cause.at(l.number)
			}
			return previous.brokenOff()
		}
		return l.blame(malformed)
	}
	object := bytes.TrimLeft(value, digits+" ") // a number may come before the JSON
	switch {
	case len(object) == 0 || hasSuffix(value, " ") && hasPrefix(l.line, "sig "):
		return nil // if its value is on the next line, that line shows it
	case !hasPrefix(object, "{") && len(l.rest) == 0 && hasSuffix(value, " "): // the file ends between two words
		return truncated.at(l.number)
	case !hasPrefix(object, "{") && hasPrefix(l.line, "op "):
		return nil // a compressed op has a part of a key, and so any character
	case !hasPrefix(object, "{"):
		return inspectCharacters(l.line).at(l.number)
	case len(object) > 1 && !hasPrefix(object, `{"`, "{}"), hasSuffix(bytes.TrimRight(object, " \t\r"), "}") && !hasSuffix(object, "}"):
		return l.blame(malformed)
	case !hasSuffix(object, "}"):
		return l.brokenOff()
	}
	return nil
}

// inspectNote reads a signed checkpoint. In a proof of rows it stops before the second proof.
func (l *lines) inspectNote() error {
	for _, fits := range []func([]byte) bool{isOrigin, isNumber, isHash} {
		if !l.next() {
			return truncated.at(l.number)
		}
		if !fits(l.line) {
			return l.blame(malformed)
		}
	}
	for l.next() && len(l.line) > 0 { // extension lines of other logs
		if hasPrefix(l.line, emDash) {
			return blankLines.at(l.number)
		}
	}
	if len(l.rest) == 0 {
		return truncated.at(l.number)
	}
	for signed := false; !hasPrefix(l.rest, "rows ") && l.next(); signed = true {
		if err := l.inspectSignature(signed); err != nil {
			return err
		}
	}
	return nil
}

// inspectSignature checks a line where a signature belongs. signed says that one came before it.
func (l *lines) inspectSignature(signed bool) error {
	words := bytes.SplitN(l.line, []byte(" "), 3)
	cause := inspectCharacters(l.line)
	switch {
	case hasPrefix(l.line, emDash):
		if len(words) < 3 || len(words[2]) == 0 {
			return l.blameUnless(cause, trailingSpace)
		}
		_, err := base64.StdEncoding.Strict().DecodeString(string(words[2]))
		if err == nil && cause == intact && (isWhole(words[2]) || hasPrefix(l.rest, emDash)) {
			return nil
		}
		if isWhole(words[2]) && cause == intact {
			return malformed.at(l.number)
		}
		return l.blameUnless(cause, intact)
	case len(l.rest) == 0 && bytes.HasPrefix([]byte(emDash), l.line):
		return truncated.at(l.number)
	case signed && (len(words) < 3 || len(words[2]) < 80 || contains(words[2], " ")): // no signature
		if isHeader(l.line) || contains(l.rest, "\n"+emDash) && len(l.line) > 0 {
			return several.at(l.number)
		}
		if hasPrefix(l.rest, emDash) {
			return blankLines.at(l.number)
		}
		return textAfter.at(l.number)
	case len(words) < 2 || cause != intact && cause != curlyQuotes && cause != trailingSpace: // Windows-1252 makes a curly quote of the dash's last byte
		return l.blame(malformed)
	case hasSuffix(words[0], "-", "–", "−"):
		return hyphen.at(l.number)
	}
	return charset.at(l.number)
}

// blameUnless names cause, or takes the current line for broken off if that is all that it shows.
func (l *lines) blameUnless(cause, harmless damage) error {
	if cause == intact || cause == harmless {
		return l.brokenOff()
	}
	return cause.at(l.number)
}

// isWhole reports whether base64 has the length of a complete signature. The signatures of Ed25519
// and ML-DSA-44 all end with padding, in notes and in proposals.
func isWhole(signature []byte) bool { return len(signature)%4 == 0 && hasSuffix(signature, "=") }

// endsInsideSignature reports whether the last line is a signature that seems to lack its end. With a
// final newline added, the rest of an unknown key's signature would be well formed, and go unnoticed.
func endsInsideSignature(text []byte) bool {
	text = bytes.TrimSuffix(text, []byte("\n"))
	last := text[bytes.LastIndexByte(text, '\n')+1:]
	return hasPrefix(last, emDash, "sig ") && !isWhole(last[bytes.LastIndexByte(last, ' ')+1:])
}

func isOrigin(line []byte) bool { return len(line) > 0 && inspectCharacters(line) == intact }
func isNumber(line []byte) bool { return len(line) > 0 && len(bytes.TrimLeft(line, digits)) == 0 }

func isHash(line []byte) bool {
	return len(line) == hashLen && hasSuffix(line, "=") && isBase64(line[0])
}
