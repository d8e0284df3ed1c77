package filetree

import (
	"strings"
	"testing"
)

func TestPatterns(t *testing.T) {
	for text, c := range map[string]struct{ matches, misses string }{ // a trailing slash marks a folder
		"*.tmp":   {"a.tmp .tmp x/y/a.tmp x.tmp/a \xff.tmp", "a.tmpl tmp"},
		".git":    {".git .git/ x/.git/config", ".github x.git"},
		"build/":  {"build/ build/a x/build/a", "build x/build builds/a"},
		"/build":  {"build build/a", "x/build"},
		"./build": {"build build/a", "x/build"},
		"a/**/b":  {"a/b a/x/b a/x/y/b/c", "x/a/b a/xb"},
		"a/*":     {"a/x a/x/y", "a a/ x/a/y"},
		"a/**":    {"a/x a/x/y", "a a/"},
		"**/b":    {"b a/b a/x/b/c", "ab"},
		"f?[0-9]": {"fa1 x/fb2", "f1 faa f/1"},
		"[!a]":    {"b", "a"},
		`\{a,b}`:  {"{a,b}", "a b"},
		"{a}":     {"{a}", "a"},
		`\!\*`:    {"!*", "!a"},
	} {
		p, err := ParsePattern(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		for want, paths := range map[bool]string{true: c.matches, false: c.misses} {
			for path := range strings.FieldsSeq(paths) {
				if name, isDir := strings.CutSuffix(path, "/"); excluded([]Pattern{p}, name, isDir) != want {
					t.Errorf("%s on %q: want %v", text, path, want)
				}
			}
		}
	}
	for _, text := range []string{"", "/", ".", "./", "../a", "a//b", "[", "[]", `a\`, "!a", "[[:digit:]]", "*.{pdf,o}"} {
		if _, err := ParsePattern(text); err == nil {
			t.Errorf("accepted %q", text)
		}
	}
}
