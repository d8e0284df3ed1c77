package saved

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"mime/quotedprintable"
	"slices"
	"strings"
	"unicode"

	"graven/proof"
	"graven/textfile"
)

const (
	signingKeyPrefix = "PRIVATE+KEY+"
	maxKeyLine       = 4 << 10 // more than any key, with its name and a URL
)

// ReadVKey returns the first verifier key in a file that has one of the given types, or any type if
// none is given. Each key is on a line of its own, as "graven key" prints them, and other lines are
// skipped. If the file has only keys of other types, the error wraps [proof.ErrInvalid].
func ReadVKey(r io.Reader, types ...byte) (string, error) {
	f, err := read(r, MaxKeys)
	if err != nil {
		return "", err
	}
	text := textfile.Normalize(f.text)
	var broken, otherType, noKey error
	for l := (lines{rest: text}); l.next(); {
		line := string(trimKey(l.line))
		k, err := proof.ParseVKey(line)
		if err != nil { // the key's name may begin with U+FEFF
			if marked, again := proof.ParseVKey(byteOrderMark + line); again == nil {
				k, err = marked, nil
			}
		}
		switch {
		case err == nil && (len(types) == 0 || slices.Contains(types, k.Type())):
			return k.String(), nil
		case err == nil:
			otherType = cmp.Or(otherType, fmt.Errorf("line %d: %w verifier key: %s has type %d, expected one of %d", l.number, proof.ErrInvalid, k.KeyName(), k.Type(), types))
		case broken != nil || line == "":
		case strings.Contains(line, signingKeyPrefix):
			broken = fmt.Errorf("line %d: %w verifier key: this is a signing key, which must stay private; use the matching verifier key", l.number, proof.ErrFormat)
		case errors.Is(err, proof.ErrUnknownVersion):
			broken = fmt.Errorf("line %d: %w", l.number, err)
		case hasKeyID(line):
			broken = firstOf(l.inspectKey(isVKey), fmt.Errorf("line %d: %w", l.number, err))
		case noKey == nil:
			noKey = fmt.Errorf("line %d: %w", l.number, err)
		}
	}
	return "", firstOf(inspectContainer(text), broken, otherType, noKey, empty.at(1))
}

// ReadSigningKey returns the signing key in a file that holds nothing else, for
// [proof.NewMessageSigner], [proof.NewSigner] or [proof.NewCosigner]. It does not decrypt.
func ReadSigningKey(r io.Reader) (string, error) {
	f, err := read(r, MaxKeys)
	if err != nil {
		return "", err
	}
	text := textfile.Normalize(f.text)
	if key := trimKey(text); isSigningKey(key) {
		return string(key), nil
	}
	if err := inspectContainer(text); err != nil {
		return "", err
	}
	for l := (lines{rest: text}); l.next(); {
		switch key := trimKey(l.line); {
		case !contains(key, signingKeyPrefix):
		case !isSigningKey(key):
			_, err := proof.NewMessageSigner(string(key))
			if errors.Is(err, proof.ErrUnknownVersion) {
				return "", fmt.Errorf("line %d: %w", l.number, err)
			}
			return "", firstOf(l.inspectKey(isSigningKey), fmt.Errorf("line %d: %w", l.number, err))
		case len(l.rest) > 0:
			return "", textAfter.at(l.number + 1)
		default:
			return "", textBefore.at(l.number)
		}
	}
	return "", fmt.Errorf("line 1: %w signing key: expected %sNAME+HHHHHHHH+base64", proof.ErrFormat, signingKeyPrefix)
}

// trimKey removes white space around a key, and the byte order mark that joining two files leaves.
func trimKey(line []byte) []byte {
	return bytes.TrimFunc(line, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
}

func isVKey(text []byte) bool {
	_, err := proof.ParseVKey(string(text))
	return err == nil
}

func isSigningKey(text []byte) bool {
	if _, err := proof.NewMessageSigner(string(text)); err == nil {
		return true
	}
	_, err := proof.NewCosigner(string(text))
	return err == nil
}

// hasKeyID reports whether line has the +HHHHHHHH+ of a key, perhaps escaped for HTML.
func hasKeyID(line string) bool {
	for part := range strings.SplitSeq(strings.ReplaceAll(line, "&#43;", "+"), "+") {
		if len(part) == 8 && len(part) < len(line) && strings.Trim(part, digits+"abcdef") == "" {
			return true
		}
	}
	return false
}

// inspectKey explains why the current line is not a key.
func (l *lines) inspectKey(isKey func([]byte) bool) error {
	line := trimKey(l.line)
	switch cause := inspectCharacters(line); {
	case hasPrefix(line, "{") || contains(line, `": "`):
		return inJSON.at(l.number)
	case cause != intact:
		return cause.at(l.number)
	case isKey(withoutQuotedPrintable(line)):
		return quotedPrintable.at(l.number)
	case isKey(bytes.Trim(line, "\"'`")):
		return inQuotes.at(l.number)
	case l.continues(isKey):
		return l.brokenOff()
	case len(line) <= maxKeyLine && slices.ContainsFunc(bytes.Fields(line), isKey):
		if isKey(bytes.Fields(line)[0]) {
			return textAfter.at(l.number)
		}
		return textBefore.at(l.number)
	case len(l.rest) == 0 && !hasKeyLength(line):
		return truncated.at(l.number)
	}
	return nil
}

// withoutQuotedPrintable decodes as much of line as is quoted-printable.
func withoutQuotedPrintable(line []byte) []byte {
	decoded, _ := io.ReadAll(quotedprintable.NewReader(bytes.NewReader(line)))
	return decoded
}

// hasKeyLength reports whether the base64 at the end of a key is as long as that of a complete key.
func hasKeyLength(key []byte) bool {
	parts := bytes.SplitN(bytes.TrimPrefix(key, []byte(signingKeyPrefix)), []byte("+"), 3)
	n := len(parts[len(parts)-1])
	const ed25519, mldsa = 44, 1752
	return n == ed25519 || n >= mldsa
}

// continues reports whether joining the next lines to the current one completes a key.
func (l *lines) continues(isKey func([]byte) bool) bool {
	if breakOf(l.line) == quotedPrintable && len(l.rest) > 0 {
		return true
	}
	for _, gap := range []string{"", " "} {
		joined := slices.Concat(l.line, []byte(gap))
		for next := *l; len(joined) < maxKeyLine && next.next() && len(next.line) > 0; {
			joined = append(joined, next.line...)
			if len(joined) < maxKeyLine && slices.ContainsFunc(bytes.Fields(joined), isKey) {
				return true
			}
		}
	}
	return false
}
