// Package spelling compares names that look the same. Unicode can write "ä" as one character, as keyboards do, or as "a"
// and a combining mark, as macOS does in file names. Such spellings are canonically equivalent (Unicode Standard Annex 15).
//
// Keys stay bytes, and so do the rules that verifiers apply. This package serves only to keep more, and to warn.
//
//	spelling.HasPrefix("Ja\u0308ger/offer.txt", "J\u00e4ger/") // true
//
// A byte that is not UTF-8 has no other spelling.
package spelling

import (
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// asciiWithTwins has the ASCII characters that equal another one, such as the Kelvin sign.
const asciiWithTwins = "K;`"

// MayVary reports whether a name can have another spelling. It is false for most ASCII names, and costs little.
func MayVary(name string) bool {
	return strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf || strings.ContainsRune(asciiWithTwins, r) })
}

// Usual returns the other one of the two spellings that systems commonly write: all composed (NFC), or all decomposed
// (NFD). It returns "" for a name without accents or syllables.
func Usual(name string) string {
	if composed := norm.NFC.String(name); composed != name {
		return composed
	}
	if decomposed := norm.NFD.String(name); decomposed != name {
		return decomposed
	}
	return ""
}

// Letters returns a name without its combining marks. If [HasPrefix] holds for two names in UTF-8, the letters of the
// prefix begin those of the key.
func Letters(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= utf8.RuneSelf && !isStarter(r) {
			return -1
		}
		return r
	}, norm.NFD.String(name))
}

// Equal reports whether two texts spell the same name.
func Equal(a, b string) bool {
	n, ok := cutLike(a, b)
	return ok && n == len(a)
}

// HasPrefix reports whether a key begins with some spelling of a prefix.
func HasPrefix(key, prefix string) bool {
	_, ok := cutLike(key, prefix)
	return ok
}

// cutLike returns the length of the spelling of a prefix with which a key begins.
func cutLike(key, prefix string) (n int, ok bool) {
	for n < len(key) && n < len(prefix) && key[n] == prefix[n] {
		n++
	}
	switch {
	case n == len(prefix):
		return n, true
	case n < len(key) && key[n] < utf8.RuneSelf && prefix[n] < utf8.RuneSelf: // the usual case
		return 0, false
	}
	// All spellings have the same length once each character is decomposed.
	left := 0
	for at := 0; at < len(prefix); {
		size, decomposed := sizesOfFirst(prefix[at:])
		at, left = at+size, left+decomposed
	}
	for n = 0; left > 0 && n < len(key); {
		size, decomposed := sizesOfFirst(key[n:])
		n, left = n+size, left-decomposed
	}
	return n, left == 0 && norm.NFD.String(key[:n]) == norm.NFD.String(prefix)
}

// sizesOfFirst returns the bytes of a text's first character, as it is written and decomposed.
func sizesOfFirst(text string) (written, decomposed int) {
	_, written = utf8.DecodeRuneInString(text)
	return written, len(norm.NFD.String(text[:written]))
}
