package filetree

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
	"golang.org/x/text/unicode/norm"
)

// A Pattern matches paths in a tree by the rules of a line in a .gitignore file, without negation.
type Pattern struct {
	text     string
	glob     string
	anchored bool // it matches the whole path, not a name at any depth
	dirOnly  bool
}

var (
	escapes      = regexp.MustCompile(`\\.`)
	alternatives = regexp.MustCompile(`\{.*,.*\}`)
)

// ParsePattern parses a pattern. The error says what is wrong with it.
func ParsePattern(text string) (Pattern, error) {
	p := Pattern{text: text}
	p.glob, p.dirOnly = strings.CutSuffix(text, "/")
	p.anchored = strings.Contains(p.glob, "/")
	if rest, ok := strings.CutPrefix(p.glob, "./"); ok {
		p.glob = rest
	} else {
		p.glob = strings.TrimPrefix(p.glob, "/")
	}
	for part := range strings.SplitSeq(p.glob, "/") {
		if part == "" || part == "." || part == ".." {
			return p, errors.New("expected a name or a path inside the folder, without empty, . or .. components")
		}
	}
	if strings.HasPrefix(text, "!") {
		return p, errors.New(`negation is not supported; write \! for a leading exclamation mark`)
	}
	if _, class, ok := strings.Cut(text, "[:"); ok && strings.Contains(class, ":]") {
		return p, errors.New("named character classes are not supported; use a range such as [0-9]")
	}
	if alternatives.MatchString(escapes.ReplaceAllString(text, "")) {
		return p, errors.New(`alternatives in { } are not supported; give each one its own --exclude, or write \{ for a literal brace`)
	}
	if strings.HasSuffix(p.glob, "/**") {
		p.glob += "/*" // what is in the folder, not the folder itself
	}
	p.glob = escapeBraces(p.glob)
	if !doublestar.ValidatePattern(p.glob) {
		return p, errors.New(`it has an unclosed or empty [ ], or ends with \`)
	}
	return p, nil
}

// looksLikeList reports whether the pattern has a separator that is not escaped.
func (p Pattern) looksLikeList() bool {
	return strings.ContainsAny(escapes.ReplaceAllString(p.text, ""), ",;| ")
}

// isRelative reports whether the pattern is tied to the top only by a slash inside it, which its author may not know.
func (p Pattern) isRelative() bool {
	return p.anchored && !strings.HasPrefix(p.text, "/") && !strings.HasPrefix(p.text, "./")
}

// mayBeBelow reports whether a name at the top fits the first folder of the pattern, if that has one.
func (p Pattern) mayBeBelow(name string) bool {
	first, _, hasFolder := strings.Cut(p.glob, "/")
	return !hasFolder || Pattern{glob: first}.match(name, true)
}

func (p Pattern) atAnyDepth() Pattern {
	p.glob = "**/" + p.glob
	return p
}

// escapeBraces makes braces literal, as they are for git, rsync and tar.
func escapeBraces(glob string) string {
	var out []byte
	escaped := false
	for _, c := range []byte(glob) {
		if !escaped && (c == '{' || c == '}') {
			out = append(out, '\\')
		}
		escaped = !escaped && c == '\\'
		out = append(out, c)
	}
	return string(out)
}

// ThroughFolder returns the pattern for a text that begins with the imported folder itself, as a shell completes it, and
// so would match nothing. ok is false for any other text.
func ThroughFolder(text, dir string) (pattern string, ok bool) {
	absolute, _ := filepath.Abs(dir) // without it, only the path as typed is recognized
	text = strings.TrimPrefix(text, "./")
	for _, start := range []string{filepath.Clean(dir), absolute} {
		rest, found := strings.CutPrefix(text, filepath.ToSlash(start)+"/")
		if !found || rest == "" || start == "" {
			continue
		}
		_, err := os.Lstat(filepath.Join(dir, start))
		if isInside := err == nil && !strings.HasPrefix(start, ".."); !isInside {
			return "/" + rest, true
		}
	}
	return "", false
}

// match reports whether the pattern matches this path itself, regardless of the folders above it. A name matches in any
// Unicode spelling.
func (p Pattern) match(name string, isDir bool) bool {
	if !p.anchored {
		name = path.Base(name)
	}
	if p.dirOnly && !isDir {
		return false
	}
	// A wildcard can match only one spelling, as "Ja*" does a decomposed "Jäger".
	return doublestar.MatchUnvalidated(p.glob, name) || doublestar.MatchUnvalidated(norm.NFC.String(p.glob), norm.NFC.String(name))
}

// excluded reports whether a pattern matches the path or a folder above it.
func excluded(patterns []Pattern, name string, isDir bool) bool {
	for ; len(patterns) > 0 && name != "."; name, isDir = path.Dir(name), true {
		for _, p := range patterns {
			if p.match(name, isDir) {
				return true
			}
		}
	}
	return false
}
