package replace

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// A CollisionError says that the disk takes Name for Other, which exists.
type CollisionError struct {
	Name  string
	Other string // empty if it could not be identified
}

func (e *CollisionError) Error() string {
	if e.Other == "" {
		return fmt.Sprintf("this disk does not distinguish the name %q from that of another file", e.Name)
	}
	return fmt.Sprintf("this disk does not distinguish the name %q from %q", e.Name, e.Other)
}

// Names detects collisions among the names of one folder. It asks the disk: a name collides if the
// disk finds a file under it but does not list it. Case folding only serves to identify the other name.
//
// Call [Names.Check] before creating or replacing a name, and [Names.Add] once that has succeeded.
// Names is not safe for concurrent use.
type Names struct {
	dir    Dir
	listed map[string]bool   // the folder's listing and names created since; nil until needed
	folded map[string]string // listed names by their folded form; nil until needed
	added  map[string]string // added names by their folded form
	absent string            // the last name that Check found free
}

// NewNames returns a Names for dir.
func NewNames(dir Dir) *Names { return &Names{dir: dir, added: map[string]string{}} }

// CheckName is [Names.Check] for a single name. It avoids listing the folder where it can.
func CheckName(dir Dir, name string) error {
	if strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") == "" && !strings.HasSuffix(name, ".") {
		other := strings.ToUpper(name)
		if other == name {
			other = strings.ToLower(name)
		}
		if _, err := dir.Lstat(other); other == name || err != nil {
			return nil // the name has no other spelling, or the disk distinguishes them
		}
	}
	return NewNames(dir).Check(name)
}

// Check returns a [*CollisionError] if writing to name would replace a file that has another name.
func (n *Names) Check(name string) error {
	info, err := n.dir.Lstat(name)
	if err != nil {
		n.absent = name
		return nil // if the disk refuses the name, writing reports that
	}
	twin, hasTwin := n.added[fold(name)]
	if twin == name {
		return nil
	}
	if n.listed == nil {
		if err := n.list(); errors.Is(err, os.ErrPermission) && !hasTwin {
			return nil // a drop box: nothing can be known about its names
		} else if err != nil {
			return err
		}
	}
	switch {
	case hasTwin && (!n.listed[name] || !n.listed[twin]):
		return &CollisionError{name, twin}
	case n.listed[name]:
		return nil
	}
	if other, ok := n.listedTwin(name); ok {
		if norm.NFD.String(other) == norm.NFD.String(name) && n.respells(name) {
			return nil
		}
		return &CollisionError{name, other}
	}
	// Either another program created the file after the listing, or the disk has rules of its own.
	if err := n.list(); err != nil || n.listed[name] {
		return err
	}
	for other := range n.listed {
		if same, err := n.dir.Lstat(other); err == nil && os.SameFile(info, same) {
			return &CollisionError{name, other}
		}
	}
	return &CollisionError{Name: name}
}

// Add records that name was created or replaced.
func (n *Names) Add(name string) {
	n.added[fold(name)] = name
	if n.listed != nil && name == n.absent {
		n.listed[name] = true
	}
}

func (n *Names) list() error {
	f, err := n.dir.OpenFile(".", os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	names, err := f.Readdirnames(-1)
	if err != nil {
		return err
	}
	n.listed, n.folded = make(map[string]bool, len(names)), nil
	for _, name := range names {
		n.listed[name] = true
	}
	return nil
}

func (n *Names) listedTwin(name string) (string, bool) {
	if n.folded == nil {
		n.folded = make(map[string]string, len(n.listed))
		for other := range n.listed {
			n.folded[fold(other)] = other
		}
	}
	other, ok := n.folded[fold(name)]
	return other, ok
}

// respells reports whether the disk lists a new file under another normal form than the one that it
// was created with, as HFS+ does. There, a file listed in the other form is the same name.
func (n *Names) respells(name string) bool {
	sample := "\u00e9"
	if norm.NFD.IsNormalString(name) {
		sample = "e\u0301"
	}
	probe := fmt.Sprintf(".graven-%d-%s.part", os.Getpid(), sample)
	f, err := n.dir.OpenFile(probe, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return false
	}
	seen := NewNames(n.dir)
	err = errors.Join(f.Close(), seen.list(), n.dir.Remove(probe))
	return err == nil && !seen.listed[probe]
}

// fold maps names that disks commonly confuse to the same string.
func fold(name string) string {
	return strings.ToLower(strings.ToUpper(norm.NFD.String(strings.TrimRight(name, ". "))))
}
