// Package filename knows which file names Windows forbids. On other systems it accepts every name.
//
// Windows does not always refuse such a name. It takes a backslash for a separator, "a:b" for a hidden stream of the
// file "a", "x." for "x", and "con" for the console.
package filename

import (
	"fmt"
	"io/fs"
	"regexp"
	"runtime"
	"strings"
)

// ForbiddenError says why Windows cannot have a file of this name. It matches [fs.ErrInvalid].
type ForbiddenError struct{ Name, Why string }

func (e *ForbiddenError) Error() string {
	return fmt.Sprintf("Windows forbids the file name %q, because %s", e.Name, e.Why)
}

// Is reports whether target is [fs.ErrInvalid].
func (e *ForbiddenError) Is(target error) bool { return target == fs.ErrInvalid }

// Check returns a [*ForbiddenError] if this system forbids an element of a path that is separated by slashes.
func Check(path string) error {
	if runtime.GOOS != "windows" {
		return nil
	}
	return checkWindows(path)
}

// Escape percent-encodes what this system forbids in a name. The caller must have encoded percent signs and slashes.
func Escape(name string) string {
	if runtime.GOOS != "windows" {
		return name
	}
	return escapeWindows(name)
}

// Before Windows 11, a device's name is reserved with every extension too.
var device = regexp.MustCompile(`(?i)^(con|conin\$|conout\$|prn|aux|nul|(com|lpt)[1-9¹²³]) *(\.|$)`)

func reserved(r rune) bool { return r < ' ' || strings.ContainsRune(`\:*?"<>|`, r) }

func checkWindows(path string) error {
	for name := range strings.SplitSeq(path, "/") {
		switch i := strings.IndexFunc(name, reserved); {
		case name == ".":
		case i >= 0:
			return &ForbiddenError{name, fmt.Sprintf("it contains %q", name[i])}
		case strings.TrimRight(name, ". ") != name:
			return &ForbiddenError{name, "it ends with a dot or a space"}
		case device.MatchString(name):
			return &ForbiddenError{name, "it is the name of a device"}
		}
	}
	return nil
}

func escapeWindows(name string) string {
	var out strings.Builder
	for i, b := range []byte(name) {
		if reserved(rune(b)) || i == 0 && device.MatchString(name) || i == len(name)-1 && (b == '.' || b == ' ') {
			fmt.Fprintf(&out, "%%%02X", b)
		} else {
			out.WriteByte(b)
		}
	}
	return out.String()
}
