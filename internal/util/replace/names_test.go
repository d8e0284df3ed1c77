package replace

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"golang.org/x/text/unicode/norm"
)

// foldingDisk is a folder on which names with the same key are one name.
type foldingDisk struct {
	Path
	key   func(string) string
	spell func(string) string // how it stores a new name
}

func (d foldingDisk) find(name string) string {
	entries, _ := os.ReadDir(d.Name())
	for _, e := range entries {
		if d.key(e.Name()) == d.key(name) {
			return e.Name()
		}
	}
	return d.spell(name)
}

func (d foldingDisk) Lstat(name string) (fs.FileInfo, error) { return d.Path.Lstat(d.find(name)) }
func (d foldingDisk) Remove(name string) error               { return d.Path.Remove(d.find(name)) }
func (d foldingDisk) Rename(from, to string) error           { return d.Path.Rename(d.find(from), d.find(to)) }

func (d foldingDisk) OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return d.Path.OpenFile(d.find(name), flag, perm)
}

func TestNames(t *testing.T) {
	const composed, decomposed = "\u00e9", "e\u0301"
	exact := func(s string) string { return s }
	probe := Path(t.TempDir())
	_, err := File(probe, "a"+composed, Options{}, text(""))
	must(t, err)
	for _, other := range []string{"A" + composed, "a" + decomposed} {
		if _, err := probe.Lstat(other); err == nil {
			t.Skip("the disks of this test are simulated on one that distinguishes all names")
		}
	}
	for name, c := range map[string]struct {
		key, spell func(string) string
		a, b       string
		collide    bool
	}{
		"ext4 case":     {exact, exact, "README", "readme", false},
		"ext4 forms":    {exact, exact, decomposed, composed, false},
		"exFAT":         {strings.ToUpper, exact, "README", "readme", true},
		"exFAT forms":   {strings.ToUpper, exact, decomposed, composed, false},
		"APFS":          {norm.NFD.String, exact, decomposed, composed, true},
		"APFS reversed": {norm.NFD.String, exact, composed, decomposed, true},
		"HFS+":          {norm.NFD.String, norm.NFD.String, decomposed, composed, true},
		"HFS+ reversed": {norm.NFD.String, norm.NFD.String, composed, decomposed, true},
		"full folding":  {strings.NewReplacer("\u00df", "ss").Replace, exact, "ss", "\u00df", true},
	} {
		t.Run(name, func(t *testing.T) {
			disk := foldingDisk{Path(t.TempDir()), c.key, c.spell}
			for range 2 { // the second run finds the files of the first
				names := NewNames(disk)
				for _, name := range []string{c.a, c.b} {
					err := names.Check(name)
					if name == c.b && c.collide {
						if got, ok := errors.AsType[*CollisionError](err); !ok || got.Other != c.a {
							t.Fatalf("%+q after %+q: %v", c.b, c.a, err)
						}
						continue
					}
					must(t, err)
					_, err = File(disk, name, Options{}, text(name))
					must(t, err)
					names.Add(name)
				}
			}
			must(t, CheckName(disk, c.a))
			// A disk that respells names keeps no trace of which form was used in another run.
			if err := CheckName(disk, c.b); (err != nil) != (c.collide && c.spell(composed) == composed) {
				t.Errorf("%+q alone: %v", c.b, err)
			}
		})
	}
}
