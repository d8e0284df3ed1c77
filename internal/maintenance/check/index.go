package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/catalogue"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/storage/statestore"
	"graven/internal/storage/valueindex"
	"graven/internal/util/pipeline"
)

// storedPages reads the vault's state pages during the replay.
type storedPages struct {
	*pipeline.Task
	found []error
}

func (c *checker) startPages(pages *statestore.Store) *storedPages {
	p := &storedPages{}
	p.Task = c.startTask(func(ctx context.Context) { p.found = c.readPages(ctx, pages) })
	return p
}

// checkPages reports on index segments and state pages, and says which segments are not
// those that the replay of the log has given.
func (s *stateChecker) checkPages(read *storedPages) error {
	err := s.x.Check(s.ctx, s.intact, func(err error) error {
		s.addDerived(ReadFinding("index", err))
		return nil
	})
	if err := cmp.Or(s.ctx.Err(), read.Wait()); err != nil {
		return err
	}
	if err != nil {
		s.findDerived("index", -1, "%v", err)
	}
	for _, f := range s.suspects {
		if !slices.ContainsFunc(s.report.Findings, func(other base.Finding) bool { return other.File == f.File }) {
			s.addDerived(f)
		}
	}
	for _, err := range read.found {
		s.addDerived(ReadFinding("state", err))
	}
	return nil
}

// readPages reads the newest set of state pages, and those of snapshots. A writer in another process may have
// removed the newest since it was listed: then a newer one is read.
func (c *checker) readPages(ctx context.Context, pages *statestore.Store) []error {
	for tries := 4; ; tries-- {
		if c.live == nil {
			pages.Keep(c.snapshotSizes()...)
		}
		found := pages.Check(ctx)
		if len(found) == 0 || c.live != nil || tries == 0 || ctx.Err() != nil {
			return found
		}
		now, _, err := statestore.Open(c.dir.Sub("state"), c.genesis.Vault, statestore.Options{})
		if err != nil {
			return append(found, err)
		}
		defer now.Close()
		if slices.Equal(now.Sets(), pages.Sets()) {
			return found
		}
		pages = now
	}
}

// snapshotSizes returns the positions of the snapshots whose state pages are kept. A damaged list keeps none.
func (c *checker) snapshotSizes() (sizes []uint64) {
	if pins, err := ledger.ReadPins(c.dir); err == nil {
		for _, p := range pins {
			sizes = append(sizes, p.Size)
		}
	}
	return sizes
}

// findDerived reports damage of a file that can be made again.
func (c *checker) findDerived(file string, offset int64, format string, args ...any) {
	c.addDerived(base.Findingf(file, offset, format, args...))
}

func (c *checker) addDerived(f base.Finding) {
	c.remakes = append(c.remakes, len(c.report.Findings))
	c.add(f)
}

// remake makes index and state pages again if that is asked for, or if something is
// wrong with them and with nothing else. It needs a vault that this check has opened.
func (c *checker) remake(s *store.Store) error {
	if c.live == nil || !c.opened || c.broken != base.NoLimit || !c.opts.Rebuild && len(c.remakes) == 0 {
		return nil
	}
	for i, f := range c.report.Findings {
		if !f.Mended && !slices.Contains(c.remakes, i) {
			return nil
		}
	}
	changed, err := remake(c.ctx, s, c.live)
	if err != nil {
		return err
	}
	for _, i := range c.remakes {
		c.report.Findings[i].Mended = true
	}
	c.report.Findings = append(c.report.Findings, changed...)
	c.sayLost("index")
	c.sayLost("state")
	for _, folder := range valueindex.Folders() {
		c.sayLost(folder)
	}
	return nil
}

// derivedRooms are index and state pages: those of the open vault, or opened for this.
func (c *checker) derivedRooms() (*index.Index, *statestore.Store) {
	if c.live != nil {
		return c.live.Ledger().Index, c.live.Ledger().Pages
	}
	x, notes, err := ledger.OpenIndex(c.dir.Sub("index"), c.genesis, nil)
	if err != nil {
		c.find("index", -1, "%v", err)
		return nil, nil
	}
	pages, more, err := statestore.Open(c.dir.Sub("state"), c.genesis.Vault, statestore.Options{})
	if err != nil {
		c.find("state", -1, "%v", err)
		return nil, nil
	}
	for _, n := range append(notes, more...) {
		c.note("%s", n)
	}
	runs := uint64(0)
	for _, b := range x.Borders() {
		if b.To <= c.limit {
			runs = b.Runs
		}
	}
	if err := x.Begin(runs); err != nil {
		c.find("index", -1, "%v", err)
	}
	return x, pages
}

// remake lets go of index and state pages and opens the vault anew, which makes them
// again from the log. It lists the index files that have become others: segments
// follow from the log, byte by byte. Besides other checks, for which it waits, nobody may
// use the vault.
func remake(ctx context.Context, s *store.Store, v *vault.Vault) (changed []base.Finding, err error) {
	defer s.ExcludeChecks()()
	name := v.Ledger().Name
	end, err := s.Claim(name)
	if err != nil {
		return nil, err
	}
	defer end()
	if s.Opened(name) != v {
		return nil, base.ErrClosed
	}
	if err := s.CloseVault(name); err != nil {
		return nil, err
	}
	dir := s.VaultDir(name)
	before, err := hashesBelow(dir, "index")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(dir.DiscardAll("index"), dir.DiscardAll("state"), dir.Discard(ledger.SavedRunFile), dir.DiscardAll(catalogue.Folder)); err != nil {
		return nil, err
	}
	if v, err = s.OpenClaimed(ctx, name); err != nil {
		return nil, err
	}
	if err := v.Compact(ctx); err != nil {
		return nil, err
	}
	after, err := hashesBelow(dir, "index")
	for f := range before { // the others are missed
		if _, ok := after[f]; !ok {
			after[f] = record.ID{}
		}
	}
	for _, f := range slices.Sorted(maps.Keys(after)) {
		was, is := before[f], after[f]
		switch {
		case was == is:
		case was == (record.ID{}):
			changed = append(changed, base.Finding{File: f, Offset: -1, What: "the file was missing", Mended: true})
		case is == (record.ID{}):
			changed = append(changed, base.Finding{File: f, Offset: -1, What: "the file does not belong to this log", Mended: true})
		default:
			changed = append(changed, base.Finding{File: f, Offset: -1, What: fmt.Sprintf("the file had SHA-256 %v, but the log gives %v", was, is), Mended: true})
		}
	}
	return changed, err
}

// hashesBelow are the SHA-256 of the files below a folder, which need not exist.
func hashesBelow(dir fsx.Dir, folder string) (map[string]record.ID, error) {
	ids := map[string]record.ID{}
	var failed error
	err := dir.FilesBelow(folder, func(name string) {
		if failed == nil {
			ids[name], _, failed = vaultdir.HashFile(context.Background(), dir, name)
		}
	})
	if err = cmp.Or(failed, err); err != nil {
		return nil, err
	}
	return ids, nil
}
