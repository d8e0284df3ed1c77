package lifetest

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"graven/internal/testkit/lifetest/model"
)

// editFiles changes a file in the folder that is imported to a prefix. Sometimes only its date and mode change.
func (l *life) editFiles(folder place) {
	name := l.path(folder.name + pick(l, "1", "2"))
	if _, err := os.Stat(name); l.oneIn(2) || err != nil {
		l.writeFile(name, l.anyText())
	}
	modified := time.Date(2020, 1, 1+l.random.IntN(300), 0, 0, 0, 0, time.UTC)
	l.must(os.Chmod(name, pick[fs.FileMode](l, 0o600, 0o640, 0o750)))
	l.must(errors.Join(os.Chtimes(name, modified, modified), os.Chtimes(filepath.Dir(name), modified, modified)))
}

// importFiles requires that an import stores exactly the files that the vault lacks and has not erased. class may be empty.
func (s *site) importFiles(folder place, class string) {
	args := []string{"import", s.path(folder.name), "--prefix", folder.name, "-o", "json"}
	if class != "" {
		args = append(args, "--class", class)
	}
	if folder != scans {
		args = append(args, "--metadata")
	}
	files, imported := s.readFiles(s.path(folder.name)), s.run(args...)
	stored := s.storedBy(imported, folder, cmp.Or(class, "main"))
	for name, text := range files {
		old := s.model.Current(folder.name + name)
		same := old != nil && old.Text == text
		erased := same && old.State == model.Erased
		unchanged := erased || same && cmp.Or(class, old.Class) == old.Class && old.State == model.Readable
		written := slices.ContainsFunc(stored, func(v *model.Version) bool { return v.Name == folder.name+name && v.Text == text })
		if written == unchanged {
			s.t.Fatalf("the import stored %s: %t, but the vault had %v\n%s", name, written, old, imported.talk)
		}
		if erased {
			s.counts["erased file skipped"]++
		}
	}
	for _, v := range stored {
		s.add(v)
	}
	if folder != scans {
		for name := range files {
			s.noteMetadata(s.model.Current(folder.name + name))
		}
	}
}

// storedBy returns the versions in the records of an import.
func (s *site) storedBy(imported result, folder place, class string) (stored []*model.Version) {
	s.connect(func(c *session) {
		for _, r := range decode[receipt](s.life, imported.out) {
			for op, key := range c.keysOf(r.Seq) {
				if !strings.HasPrefix(key, folder.name) {
					continue
				}
				v := &model.Version{ID: model.ID{Seq: r.Seq, Op: op}, Kind: model.File, Place: folder.name, Name: key, Class: class}
				value := c.valueOf(v.ID)
				switch {
				case value.status != http.StatusOK:
					v.Kind = model.Marker
				case strings.Contains(key, ".graven-meta."):
					v.Kind = model.Metadata
				}
				v.Text = value.body
				stored = append(stored, v)
			}
		}
	})
	return stored
}

func (s *site) noteMetadata(v *model.Version) {
	info, err := os.Stat(s.path(v.Name))
	s.must(err)
	s.changed = s.now()
	v.Mode, v.Modified, v.Touched = info.Mode(), info.ModTime(), s.changed
}

// compareExport requires the current values, and the dates and modes of the files that are not due.
func (s *site) compareExport() {
	dir := s.newPath("export")
	exported := s.ask("export", dir).exits(0)
	files := s.readFiles(dir)
	for _, v := range s.model.Where(s.isExported) {
		if text, found := files[v.Name]; !found || s.textOf(v, response{body: text}) != v.Text {
			s.t.Fatalf("the export lacks %v: %v", v, exported)
		}
		info, err := os.Stat(filepath.Join(dir, v.Name))
		s.must(err)
		described := info.Mode() == v.Mode && info.ModTime().Equal(v.Modified)
		if v.Mode != 0 && !described {
			s.t.Fatalf("%v is exported with %v and %v, expected %v and %v: %v", v, info.Mode(), info.ModTime(), v.Mode, v.Modified, exported)
		}
	}
	s.must(os.RemoveAll(dir))
}

// isExported leaves out a key while it has a newer value that only S3 has deleted.
func (s *site) isExported(v *model.Version) bool {
	// A stand-in takes the place of the version that it repeats, also once it is erased.
	shadowed := slices.ContainsFunc(s.model.Newer(v), func(o *model.Version) bool { return o.State == model.Readable || o.Repeats == v.ID })
	return v.Kind != model.Row && v.Kind != model.Metadata && v.State == model.Readable && s.isCurrent(v) && !shadowed
}

// closeBooks ends a class in clear text, disposes of it, and imports its files again.
func (l *life) closeBooks() {
	s, class := l.live, l.live.openBooks()
	l.writeFile(l.path(scans.name+"3"), large("a scan"))
	s.importFiles(scans, class)
	l.wait(l.short)
	s.closeClass(class)
	s.setClass(l.unique("books"), model.Class{Keep: l.short})
	s.destroy(disposal)
	s.importFiles(scans, "")
}

// closeClass requires that the change makes nothing due, because the open class frees what expires too.
func (s *site) closeClass(class string) {
	type report struct{ Effect struct{ Due placeCounts } }
	preview := decode[report](s.life, s.run("retention", "set", class, "--close", "--dry-run", "-o", "json").out)[0].Effect.Due.byName()
	s.setClass(class, model.Class{Keep: s.short, Closed: true})
	if len(preview) > 0 {
		s.t.Fatalf("the dry run counts %+v", preview)
	}
}
