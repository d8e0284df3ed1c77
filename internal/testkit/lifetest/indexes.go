package lifetest

import (
	"errors"
	"os"
	"path/filepath"

	"graven/internal/engine/ledger"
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

// compareIndexes requires that the indexes propose what a scan finds.
func (s *session) compareIndexes() {
	if s.opened == nil || s.damaged() {
		return
	}
	v, err := s.opened.Vault(s.ctx, "main")
	s.must(err)
	w := (*ledger.View)(v.View())
	s.must(errors.Join(vaulttest.TermsAsScan(w), vaulttest.ReachesAsScan(w), vaulttest.ReportsAsScan(w, s.now(), s.now().Add(s.short/2))))
}
