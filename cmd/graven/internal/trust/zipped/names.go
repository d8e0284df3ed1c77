package zipped

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const undecoded = string(utf8.RuneError)

var (
	// drive matches a name that Windows would unpack on another drive.
	drive = regexp.MustCompile(`^[A-Za-z]:`)
	// ignorable matches the names that a verifier may not read, in lower case.
	ignorable = regexp.MustCompile(`(?:^|/)(?:\.[^/]*|thumbs\.db|desktop\.ini|)$`)
)

// withSlashes rewrites the backslashes of Windows PowerShell, and removes the leading "./" of bsdtar.
func withSlashes(name string) string {
	return strings.TrimPrefix(strings.ReplaceAll(name, `\`, "/"), "./")
}

// fromCodePage replaces the bytes beyond ASCII, because an archive does not say which code page they are in. In those
// of East Asia, the second byte of a character can be that of a backslash.
func fromCodePage(raw string) string {
	var name strings.Builder
	hasSlash := strings.Contains(raw, "/")
	for i := range len(raw) {
		isSecondByte := raw[i] == '\\' && hasSlash && i > 0 && raw[i-1] >= utf8.RuneSelf
		if raw[i] >= utf8.RuneSelf || isSecondByte {
			name.WriteString(undecoded)
		} else {
			name.WriteByte(raw[i])
		}
	}
	return withSlashes(name.String())
}

func isBeyondASCII(r rune) bool { return r >= utf8.RuneSelf }

// standsFor reports whether a name in a code page can be a name in UTF-8. Programs write all kinds of substitutes for
// characters that the code page lacks, so only the ASCII at both ends of each element must agree.
func standsFor(legacy, name string) bool {
	return slices.EqualFunc(strings.Split(legacy, "/"), strings.Split(name, "/"), func(a, b string) bool {
		first := strings.IndexFunc(b, isBeyondASCII)
		if first < 0 {
			return a == b
		}
		end := b[len(strings.TrimRightFunc(b, func(r rune) bool { return !isBeyondASCII(r) })):]
		rest, begins := strings.CutPrefix(a, b[:first])
		return begins && len(rest) > len(end) && strings.HasSuffix(rest, end)
	})
}

// checkSeconds requires that other names only spell an entry's name in UTF-8. Some programs prefer them, and others do not.
func (e *entry) checkSeconds(x extras) error {
	for _, second := range x.seconds {
		if second != x.seconds[0] || !utf8.ValidString(second) || !standsFor(fromCodePage(e.raw), withSlashes(second)) {
			return ambiguous("the second name of %.200q does not match it: %.200q", e.raw, second)
		}
	}
	return nil
}

// leadsOut reports whether a name with slashes is no plain path below the folder.
func leadsOut(name string) bool {
	if name == "" { // it was "./"
		return false
	}
	name = strings.TrimSuffix(name, "/")
	return !fs.ValidPath(name) || name == "." || drive.MatchString(name) || strings.Contains(name, "\x00")
}

func errLeadsOut(e *entry) error {
	return ambiguous("the name %.200q may lead out of the folder", e.raw)
}

// nameEntries decodes the names. One without the flag for UTF-8 is in UTF-8 all the same if all such names can be, as on macOS.
func nameEntries(entries []*entry) error {
	inCodePage := slices.ContainsFunc(entries, func(e *entry) bool { return len(e.seconds) == 0 && !utf8.ValidString(e.raw) })
	for _, e := range entries {
		if err := e.checkSeconds(e.extras); err != nil {
			return err
		}
		legacy := fromCodePage(e.raw)
		switch {
		case len(e.seconds) > 0:
			e.name = withSlashes(e.seconds[0])
		case inCodePage && (e.flags&flagUTF8 == 0 || !utf8.ValidString(e.raw)):
			e.name = legacy
		default:
			e.name = withSlashes(e.raw)
		}
		if e.raw == "" || leadsOut(e.name) || leadsOut(legacy) || slices.Contains(strings.Split(withSlashes(e.raw), "/"), "..") {
			return errLeadsOut(e)
		}
		if e.isLink() {
			return ambiguous("%.200q is a link, so it is not part of the package", e.name)
		}
	}
	return nil
}

func (e *entry) isFolder() bool { return e.name == "" || strings.HasSuffix(e.name, "/") }

// hasTop reports whether all entries are in one folder. 7-Zip spells it in the code page or in UTF-8, for each entry anew.
func hasTop(entries []*entry) bool {
	var tops []string
	for _, e := range entries {
		top, _, found := strings.Cut(e.name, "/")
		if !slices.Contains(tops, top) {
			tops = append(tops, top)
		}
		if !found || len(tops) > 2 {
			return false
		}
	}
	isLegacyOf := func(a, b string) bool { return strings.Contains(a, undecoded) && standsFor(a, b) }
	return len(tops) < 2 || isLegacyOf(tops[0], tops[1]) || isLegacyOf(tops[1], tops[0])
}

// buildTree requires that each entry has a place of its own. It leaves out the files under __MACOSX, and counts them.
func buildTree(all []*entry, budget *allowance) (top *node, attributes int, err error) {
	var entries []*entry
	for _, e := range all {
		fromFinder := strings.HasPrefix(e.name, "__MACOSX/")
		switch {
		case e.name == "", fromFinder && e.isFolder():
		case fromFinder && strings.HasPrefix(path.Base(e.name), "._"):
			attributes++
		default:
			entries = append(entries, e)
		}
	}
	top = &node{name: ".", children: map[string]*node{}}
	skipsTop := hasTop(entries)
	for _, e := range entries {
		name, legacy := e.name, fromCodePage(e.raw)
		if skipsTop {
			_, name, _ = strings.Cut(name, "/")
			_, legacy, _ = strings.Cut(legacy, "/")
		}
		if strings.Contains(name+legacy, ":") { // only the top folder is named by a person
			return nil, 0, errLeadsOut(e)
		}
		if err := top.add(name, e, budget); err != nil {
			return nil, 0, err
		}
	}
	return top, attributes, nil
}

// add adds an entry under a name, whose last element is empty for a folder.
func (n *node) add(name string, e *entry, budget *allowance) error {
	for name != "" {
		step, rest, isFolder := strings.Cut(name, "/")
		child := n.children[step]
		switch {
		case child != nil && child.IsDir() != isFolder:
			return ambiguous("a part of %.200q is both a file and a folder", e.name)
		case child != nil && !isFolder:
			return ambiguous("it has %.200q twice", e.name)
		case !isFolder:
			child = &node{name: step, entry: e}
		case child == nil:
			if err := budget.take(memoryPerFolder); err != nil {
				return err
			}
			child = &node{name: step, children: map[string]*node{}}
		}
		n.children[step] = child
		n, name = child, rest
	}
	return nil
}
