package saved

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"graven/internal/format/proof"
	"graven/internal/util/textfile"
)

const signingKeyPrefix = "PRIVATE+KEY+"

// keyID tells a key, even a broken one, from the other lines of a file.
var keyID = regexp.MustCompile(`\+[0-9a-f]{8}(\+|$)`)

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
	for i, line := range strings.Split(string(text), "\n") {
		line, number := trimKey(line), i+1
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
			otherType = cmp.Or(otherType, fmt.Errorf("line %d: %w verifier key: %s has type %d, expected one of %d", number, proof.ErrInvalid, k.KeyName(), k.Type(), types))
		case broken != nil || line == "":
		case strings.Contains(line, signingKeyPrefix):
			broken = fmt.Errorf("line %d: %w verifier key: this is a signing key, which must stay private; use the matching verifier key", number, proof.ErrFormat)
		case errors.Is(err, proof.ErrUnknownVersion), keyID.MatchString(line):
			broken = fmt.Errorf("line %d: %w", number, err)
		case noKey == nil:
			noKey = fmt.Errorf("line %d: %w", number, err)
		}
	}
	return "", cmp.Or(broken, otherType, noKey, empty.at(text, 0))
}

// ReadSigningKey returns the signing key in a file that holds nothing else, for
// [proof.NewMessageSigner], [proof.NewSigner] or [proof.NewCosigner]. It does not decrypt.
func ReadSigningKey(r io.Reader) (string, error) {
	f, err := read(r, MaxKeys)
	if err != nil {
		return "", err
	}
	text := textfile.Normalize(f.text)
	if key := trimKey(string(text)); isSigningKey(key) {
		return key, nil
	}
	if len(text) == 0 {
		return "", empty.at(text, 0)
	}
	for i, line := range strings.Split(string(text), "\n") {
		if key := trimKey(line); isSigningKey(key) {
			return "", fmt.Errorf("line %d: %w signing key: the file has other text too; remove that text", i+1, proof.ErrFormat)
		} else if strings.Contains(key, signingKeyPrefix) {
			_, err := proof.NewMessageSigner(key)
			return "", fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return "", fmt.Errorf("line 1: %w signing key: expected %sNAME+HHHHHHHH+base64", proof.ErrFormat, signingKeyPrefix)
}

// trimKey removes white space around a key, and the byte order mark that joining two files leaves.
func trimKey(line string) string {
	return strings.TrimFunc(line, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
}

func isSigningKey(text string) bool {
	if _, err := proof.NewMessageSigner(text); err == nil {
		return true
	}
	_, err := proof.NewCosigner(text)
	return err == nil
}
