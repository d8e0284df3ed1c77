// Package keyprefix reads key prefixes, and recognizes those that are probably a mistake. A prefix is compared byte by
// byte. It has no wildcards, and the empty one covers every key.
package keyprefix

import (
	"encoding/base64"
	"fmt"
	"path"
	"strings"
)

// Encoded begins a key or a prefix that is written in base64.
const Encoded = "b64:"

// Parse reads a prefix as it is typed on a command line. The empty one is nil.
func Parse(text string) ([]byte, error) {
	if text == "" {
		return nil, nil
	}
	encoded, isEncoded := strings.CutPrefix(text, Encoded)
	if !isEncoded {
		return []byte(text), nil
	}
	prefix, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(prefix) == 0 || base64.StdEncoding.EncodeToString(prefix) != encoded {
		return nil, fmt.Errorf("key %q: %s must be followed by the base64 encoding of at least one byte", text, Encoded)
	}
	return prefix, nil
}

// Warnings says if a prefix looks like a pattern, or like a path that a shell has completed.
func Warnings(prefix string) []string {
	switch {
	case strings.ContainsAny(prefix, "*?%"):
		return []string{fmt.Sprintf("a prefix has no wildcards, so this covers only keys that begin with exactly %.80q", prefix)}
	case strings.HasPrefix(prefix, "./"):
		return []string{fmt.Sprintf("a prefix is not a path, so this covers only keys that begin with exactly %.80q", prefix)}
	}
	return nil
}

// RuleWarnings is [Warnings] for the prefix of a grant. That stores the text as it is given, and decoding it would change
// which keys an existing script opens.
func RuleWarnings(text string) []string {
	switch prefix, err := Parse(text); {
	case text == "":
		return []string{"the prefix is empty, so this covers every key of the vault"}
	case err == nil && string(prefix) != text:
		return []string{fmt.Sprintf("this prefix is stored as text, so it covers only keys that begin with exactly %.80q, and not with %.80q", text, prefix)}
	}
	return append(Warnings(text), strayCharacters(text)...)
}

// Loose returns a key without the differences that a person overlooks: case, the kind and number of slashes, and
// folders named by dots. It serves only for warnings.
func Loose(key string) string {
	key = strings.ToLower(strings.ReplaceAll(strings.TrimLeft(key, " "), `\`, "/"))
	loose := path.Clean("/" + key)[1:]
	if loose != "" && strings.HasSuffix(key, "/") {
		return loose + "/"
	}
	return loose
}

// LoosePrefix is [Loose] for a prefix, and also drops a wildcard at its end.
func LoosePrefix(prefix string) string { return Loose(strings.TrimRight(prefix, "*%")) }

// strayCharacters finds what keys may have, but seldom do. Only rules get these warnings, because a listing shows at once
// that nothing matches.
func strayCharacters(prefix string) []string {
	var why string
	switch {
	case strings.TrimSpace(prefix) != prefix:
		why = "white space is part of a prefix"
	case strings.Contains(prefix, "/,"):
		why = "a prefix is not a list"
	case strings.HasPrefix(prefix, "/"):
		why = "a leading slash is part of a prefix"
	default:
		return nil
	}
	return []string{fmt.Sprintf("%s, so this covers only keys that begin with exactly %.80q", why, prefix)}
}
