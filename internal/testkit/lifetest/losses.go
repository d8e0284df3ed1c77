package lifetest

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"graven/internal/testkit/lifetest/model"
)

func (s *site) keyring() string { return filepath.Join(s.vaultFolder(), "meta", "keys", "data") }

// lose removes some files below a folder. undo puts them back.
func (l *life) lose(dir string, selects func(name, text string) bool) (undo func()) {
	files := l.readFiles(dir)
	maps.DeleteFunc(files, func(name, text string) bool { return !selects(name, text) })
	for name := range files {
		l.logf("lose %s", filepath.Join(dir, name))
		l.must(os.Remove(filepath.Join(dir, name)))
	}
	return func() {
		for name, text := range files {
			l.logf("put back %s", filepath.Join(dir, name))
			l.writeFile(filepath.Join(dir, name), text)
		}
	}
}

// loseDataKey loses a key that no backup has yet, and writes it off. Sometimes the key is found later.
func (l *life) loseDataKey() {
	s := l.live
	s.newcomer() // so that the key for pseudonyms is not among the new ones
	before := l.readFiles(s.keyring())
	v := s.newcomer()
	find := l.lose(s.keyring(), func(name, _ string) bool { return before[name] == "" && strings.HasSuffix(name, ".keys") })
	v.State = model.Missing
	s.verify()
	s.writeOff([]*model.Version{v})
	if l.oneIn(3) {
		find()
		v.State = model.Readable
	}
}

// writeOff records the loss of some versions' keys, after a dry run that must agree.
func (s *site) writeOff(lost []*model.Version) {
	type report struct {
		Lost, ErasedByLostRecord struct{ DataKeys, Values int }
	}
	preview := decode[report](s.life, s.run("keyring", "write-off", "--dry-run", "-o", "json").out)
	action := decode[report](s.life, s.run("keyring", "write-off", "--reason", "lost", "-o", "json").out)
	if !slices.Equal(preview, action) {
		s.t.Fatalf("the dry run says %+v, but the write-off says %+v", preview, action)
	}
	for _, v := range lost {
		v.State = model.WrittenOff
		s.counts["write-off"]++
	}
}

// loseBlock loses a value's block, and sometimes its copy in the backup too.
func (l *life) loseBlock() {
	s, mark := l.live, l.unique("the only copy ")+"."
	v := s.draft(pick(l, done, inbox, books))
	v.Text = large(mark)
	s.connect(func(c *session) { c.put(v) })
	s.updateBackups()
	hasValue := func(_, text string) bool { return strings.Contains(text, mark) }
	l.lose(filepath.Join(s.vaultFolder(), "blocks"), hasValue)
	v.State, v.Saved = model.Missing, true
	s.verify()
	find := l.lose(filepath.Join(s.ledgerBackup, "blocks"), hasValue)
	s.compareDrill(s.keyBackup, true)
	find()
	s.run("repair", "--from", s.ledgerBackup)
	v.State, v.Saved = model.Readable, false
}

// takeForeignKeyring overwrites the live keyring with the files of a copy in which a held person was erased. Every report
// must show that loss, and the key backup must survive to undo it.
func (l *life) takeForeignKeyring() {
	s := l.live
	v := s.newcomer()
	s.updateBackups()
	other := l.newSite("copy", s.model.Clone())
	other.vkey = s.vkey
	l.copyFiles(s.store, other.store, "")
	l.eraseElsewhere(other, v.Person)
	if !other.model.Twin(v).Shredded { // an extension keeps it there too
		return
	}
	l.copyFiles(other.keyring(), s.keyring(), ".keys")
	v.State, v.Saved = model.Missing, true
	s.verify()
	s.compareDrill(other.keyBackup, true)
	if shown := s.ask("retention", "show", v.Name); !strings.Contains(strings.ToLower(shown.out), "missing") {
		l.t.Fatalf("retention show hides the loss of %v: %v", v, shown)
	}
	s.run(l.readingKeys("keyring", "restore", s.keyBackup)...)
	v.State, v.Saved = model.Readable, false
}

func (l *life) copyFiles(from, to, suffix string) {
	l.logf("copy *%s from %s to %s", suffix, from, to)
	for name, text := range l.readFiles(from) {
		if strings.HasSuffix(name, suffix) {
			l.writeFile(filepath.Join(to, name), text)
		}
	}
}
