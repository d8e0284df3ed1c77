package keyprefix

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// Keys returns the first key of a vault that has a prefix and is not before from, or "". Deleted keys count.
type Keys func(prefix, from string) (string, error)

// Begins reports whether some key has a prefix.
func (first Keys) Begins(prefix string) (bool, error) {
	key, err := first(prefix, "")
	return key != "", err
}

// Mistake is the error for a rule that would cover other keys than its author meant.
type Mistake string

func (m Mistake) Error() string { return string(m) }

// wildcards finds those of shells, SQL and regular expressions. A percent sign with two hex digits is an escape of a URL.
var wildcards = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[*?]|%([[:xdigit:]]?$|[[:xdigit:]]?[^[:xdigit:]])|^\^|\{.*,.*\}|\[.-.\]`)
})

// CheckLiteral refuses the key or prefix of a rule if it looks like a pattern, a path or a list, unless the vault has such a key.
func CheckLiteral(text string, keys Keys) error {
	why, evidence := "", text
	switch {
	case wildcards().MatchString(text):
		why = "a rule has no wildcards; write only what the keys begin with"
	case strings.HasPrefix(text, "./"):
		why, evidence = "a key is not a path; leave out the ./", "./"
	case strings.HasPrefix(text, "/"):
		why, evidence = "a leading slash is part of a key; leave it out", "/"
	case strings.TrimSpace(text) != text:
		why = "white space is part of a key; leave it out"
	case strings.Contains(text, "/,"):
		why = "a rule takes no list; give each prefix separately"
	case strings.HasPrefix(text, Encoded):
		why = "this rule takes text, and does not decode base64"
	default:
		return nil
	}
	if used, err := keys.Begins(evidence); used || err != nil {
		return err
	}
	return Mistake(fmt.Sprintf("no key begins with %.80q, and %s, or store such a key first", text, why))
}

// CheckRule is [CheckLiteral], and also refuses a prefix that the vault's keys have only in another letter case. covered, if it
// is not nil, reports whether such a rule covers that other prefix too.
func CheckRule(prefix string, keys Keys, covered func(other string) bool) error {
	if err := CheckLiteral(prefix, keys); err != nil {
		return err
	}
	other, err := OtherCase(prefix, keys)
	if err != nil || other == "" || covered != nil && covered(other) {
		return err
	}
	return Mistake(fmt.Sprintf("no key begins with %.80q, and letter case matters; write %.80q", prefix, other))
}

// maxProbes bounds the look-ups for one prefix. A letter takes one or two.
const maxProbes = 500

// OtherCase returns a prefix in the letter case in which keys have it, if none has it as it is. Otherwise it returns "".
func OtherCase(prefix string, keys Keys) (string, error) {
	if used, err := keys.Begins(prefix); used || err != nil || !utf8.ValidString(prefix) {
		return "", err
	}
	probes := 0
	var extend func(start string, rest []rune) (string, error)
	extend = func(start string, rest []rune) (string, error) {
		if len(rest) == 0 {
			return start, nil
		}
		for _, r := range slices.Compact([]rune{unicode.ToLower(rest[0]), unicode.ToUpper(rest[0])}) {
			if probes++; probes > maxProbes {
				break
			}
			used, err := keys.Begins(start + string(r))
			found := ""
			if used && err == nil {
				found, err = extend(start+string(r), rest[1:])
			}
			if found != "" || err != nil {
				return found, err
			}
		}
		return "", nil
	}
	return extend("", []rune(prefix))
}

// CheckSegment refuses a prefix that ends inside a word or a number if keys continue that segment, as accounts/17 does accounts/1.
func CheckSegment(prefix string, keys Keys) error {
	if last, _ := utf8.DecodeLastRuneInString(prefix); !unicode.In(last, unicode.L, unicode.N, unicode.M) {
		return nil
	}
	key, err := keys(prefix, prefix+"\x00")
	if err == nil && strings.HasPrefix(key, prefix+"/") {
		key, err = keys(prefix, prefix+"0") // '0' follows '/'
	}
	if err != nil || key == "" {
		return err
	}
	return Mistake(fmt.Sprintf("the prefix %.80q ends inside a segment, and so also selects %.80q; write %.80q, or select single keys", prefix, key, prefix+"/"))
}
