package verify

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"graven/internal/util/slicex"
)

// ErrRenamed means that a file's name has other letters beyond ASCII than it should, as after a transfer that used the
// wrong character set. That does not show a change, and does not match the errors of package proof.
var ErrRenamed = errors.New("the letters of a file's name were converted")

// spellings finds the files whose names a file system or an archive spells differently (docs/format.md §31.11). It is
// safe for concurrent use.
type spellings struct {
	mu      sync.Mutex
	folders map[string][]string // the sorted names of a few folders
	renamed error               // for the first name, by the order of bytes
	first   string
}

// cachedFolders is more than the parts that are verified at once.
const cachedFolders = 64

func isBeyondASCII(r rune) bool { return r >= utf8.RuneSelf }

// lstat returns the name that a file has in the folder, and what it is.
func (f *files) lstat(name string) (string, fs.FileInfo, error) {
	info, err := fs.Lstat(f.dir, name)
	if !errors.Is(err, fs.ErrNotExist) || !strings.ContainsFunc(name, isBeyondASCII) {
		return name, info, err
	}
	found, findErr := f.spellings.find(f.dir, name)
	if findErr != nil {
		return name, nil, findErr
	}
	info, err = fs.Lstat(f.dir, found)
	return found, info, err
}

// find returns the name of the file that stands for a missing one. Its error is [fs.ErrNotExist] if there is none.
func (s *spellings) find(dir fs.FS, name string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	folder, base := path.Split(name)
	names, err := s.list(dir, path.Clean(folder))
	if err != nil {
		return "", err
	}
	// The numbers at the start of a name make it unique, so few names begin like it.
	start := base[:len(base)-len(strings.TrimLeft(base, "0123456789-"))]
	from, _ := slices.BinarySearch(names, start)
	converted := ""
	for _, other := range names[from:] {
		if !strings.HasPrefix(other, start) {
			break
		}
		if norm.NFD.String(withoutEscapes(other)) == norm.NFD.String(base) || isInCodePage(other, base) {
			return folder + other, nil
		}
		if converted == "" && mayBeConverted(other, base) {
			converted = folder + other
		}
	}
	if converted == "" {
		return "", fs.ErrNotExist
	}
	renamed := fmt.Errorf("%w: %q should be %q, so the package is not verified; verify the ZIP archive that it came in, or rename the file", ErrRenamed, converted, name)
	if !utf8.ValidString(converted) { // package fs cannot open it
		return "", renamed
	}
	if s.renamed == nil || name < s.first {
		s.renamed, s.first = renamed, name
	}
	return converted, nil
}

func (s *spellings) list(dir fs.FS, folder string) ([]string, error) {
	if names, found := s.folders[folder]; found {
		return names, nil
	}
	entries, err := fs.ReadDir(dir, folder)
	if err != nil {
		return nil, err
	}
	names := slicex.Map(entries, fs.DirEntry.Name)
	if s.folders == nil || len(s.folders) == cachedFolders {
		s.folders = map[string][]string{}
	}
	s.folders[folder] = names
	return names, nil
}

var unzipEscape = regexp.MustCompile(`#U[0-9a-f]{4}|#L0[0-9a-f]{5}`)

// withoutEscapes decodes what Info-ZIP's unzip writes for characters that the locale lacks. No name in a package has a "#".
func withoutEscapes(name string) string {
	return unzipEscape.ReplaceAllStringFunc(name, func(escape string) string {
		code, _ := strconv.ParseUint(escape[2:], 16, 32) // the pattern allows only digits
		return string(rune(code))
	})
}

// isInCodePage reports whether a name is the expected one in an unknown code page, with U+FFFD for each byte beyond ASCII.
// A character has one or two bytes there, and the second may be in ASCII.
func isInCodePage(name, expected string) bool {
	runes := []rune(name)
	ends := []int{0} // where the characters so far can end in the name
	for _, r := range expected {
		var next []int
		for _, at := range ends {
			switch {
			case at == len(runes):
			case !isBeyondASCII(r) && runes[at] == r:
				next = append(next, at+1)
			case isBeyondASCII(r) && runes[at] == utf8.RuneError:
				next = append(next, at+1)
				if at+1 < len(runes) && isSecondByte(runes[at+1]) {
					next = append(next, at+2)
				}
			}
		}
		ends = slices.Compact(next)
	}
	return utf8.ValidString(name) && slices.Contains(ends, len(runes))
}

// mayBeConverted reports whether a name has other characters only around those of the expected one that are beyond ASCII.
// The wrong character set can also swallow the letter after them.
func mayBeConverted(name, expected string) bool {
	start := expected[:strings.IndexFunc(expected, isBeyondASCII)]
	end := expected[len(strings.TrimRightFunc(expected, func(r rune) bool { return !isBeyondASCII(r) })):]
	if end != path.Ext(expected) {
		end = end[1:]
	}
	return strings.ContainsFunc(name, isBeyondASCII) && strings.HasPrefix(name, start) && strings.HasSuffix(name, end)
}

func isSecondByte(r rune) bool { return r == utf8.RuneError || '@' <= r && r <= '~' }
