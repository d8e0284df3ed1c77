package keyprefix

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func keysOf(all ...string) Keys {
	slices.Sort(all)
	return func(prefix, from string) (string, error) {
		for _, key := range all {
			if strings.HasPrefix(key, prefix) && key >= from {
				return key, nil
			}
		}
		return "", nil
	}
}

func expect(t *testing.T, prefix string, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && !(errors.As(err, new(Mistake)) && strings.Contains(err.Error(), want)) {
		t.Errorf("%q gives %v, expected %q", prefix, err, want)
	}
}

func TestCheckRule(t *testing.T) {
	keys := keysOf("mail/1", "both/1", "Both/1", "stars/*/1", "Ärzte/1")
	for prefix, want := range map[string]string{
		"mail/": "", "later/": "", "Both/": "", "stars/*": "", "my mail/": "", "a%20b/": "", "a,b/": "", "{id}/": "", "[old]/": "", "Mail/2": "",
		"mail/*": "wildcards", "mai?/": "wildcards", "mail/%": "wildcards", "%/x": "wildcards", "a%2": "wildcards", "a%2/": "wildcards", "^mail": "wildcards",
		"mail/{a,b}": "wildcards", "mail/[0-9]": "wildcards", "stars/*/2": "wildcards",
		"./mail/": "not a path", "/mail/": "leading slash", " mail/": "white space", "mail/\n": "white space", "a/,b/": "no list", "b64:eA==": "base64",
		"Mail/": `write "mail/"`, "MAIL/1": `write "mail/1"`, "ärzte/": `write "Ärzte/"`,
	} {
		expect(t, prefix, CheckRule(prefix, keys, nil), want)
	}
	for _, prefix := range []string{"/later/", "./later/"} {
		expect(t, prefix, CheckRule(prefix, keysOf("/a", "./a"), nil), "")
	}
	expect(t, "Mail/", CheckRule("Mail/", keys, func(other string) bool { return other == "mail/" }), "")
	expect(t, "Mail/", CheckRule("Mail/", keys, func(string) bool { return false }), "letter case")
}

func TestCheckSegment(t *testing.T) {
	for _, c := range []struct{ prefix, other, want string }{
		{"a/1", "a/2", ""},
		{"a/1", "a/10", `"a/10"`},
		{"a/1", "a/1.pdf", `"a/1.pdf"`},
		{"a/1", "a/17/x", `"a/17/x"`},
		{"a/1/", "a/17/x", ""},
		{"a/k-", "a/k-17", ""},
		{"a/k", "a/k-17", `"a/k-17"`},
	} {
		expect(t, c.prefix, CheckSegment(c.prefix, keysOf("a/1", "a/1/form", c.other)), c.want)
	}
}
