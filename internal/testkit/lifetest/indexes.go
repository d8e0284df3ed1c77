package lifetest

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/storage/catalogue"
	"graven/internal/storage/valueindex"
	"graven/internal/testkit/vaulttest"
)

// ageIndexes leaves the value index and the term index present, absent or stale, in turn. A stale one lacks its newest
// files, as after writes by an earlier release.
func (s *site) ageIndexes() {
	if s.server != nil {
		return
	}
	s.indexTurns++
	s.ageHostFiles()
	for _, folder := range valueindex.Folders() {
		files, err := filepath.Glob(filepath.Join(s.store, "vaults", "main", folder, "0-*.seg"))
		s.must(err)
		switch (s.indexTurns + s.Seed) % 3 {
		case 0:
			s.must(os.RemoveAll(filepath.Join(s.store, "vaults", "main", folder)))
			s.counts["absent index"]++
		case 1:
			for _, name := range files[len(files)/2:] {
				s.must(os.Remove(name))
				s.counts["stale index"]++
			}
		}
	}
}

// ageHostFiles does the same to the catalogue of blocks, the mark of disposals and the memos. Stale ones are those that it
// has last found there.
func (s *site) ageHostFiles() {
	turn := (s.indexTurns + s.Seed) % 5 // so that each state meets each state of the indexes
	if turn > 1 {
		return
	}
	found := map[string][]byte{}
	for _, pattern := range []string{catalogue.Folder + "/*", ledger.MemoFolder + "/*", ledger.DisposedFile} {
		files, err := filepath.Glob(filepath.Join(s.store, "vaults", "main", pattern))
		s.must(err)
		for _, name := range files {
			found[name], err = os.ReadFile(name)
			s.must(errors.Join(err, os.Remove(name)))
			s.counts["absent "+path.Base(path.Dir(pattern))]++
		}
	}
	if turn == 0 {
		for name, content := range s.hostFiles {
			if strings.HasPrefix(name, s.store+string(filepath.Separator)) {
				s.must(errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, content, 0o600)))
				s.counts["stale "+filepath.Base(filepath.Dir(name))]++
			}
		}
		s.hostFiles = found
	}
}

// compareIndexes requires that the indexes propose what a scan finds.
func (s *session) compareIndexes() {
	if s.opened == nil || s.damaged() {
		return
	}
	v, err := s.opened.Vault(s.ctx, "main")
	s.must(err)
	w := v.View()
	s.must(errors.Join(vaulttest.TermsAsScan(w), vaulttest.ReachesAsScan(w), vaulttest.ReportsAsScan(w, s.now(), s.now().Add(s.short/2))))
}
