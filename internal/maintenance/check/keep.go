package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/statestore"
	"graven/internal/storage/valueindex"
)

// CopyAndIndex is [Copy] for a folder that has no index, tiles or state pages yet. Its replay writes them there, within
// the memory limits of the store's options. They follow from a log that was verified only if the report has no
// findings; otherwise the caller must discard the folder.
func CopyAndIndex(ctx context.Context, dir fsx.Dir, name string, o Options, store base.Options) (*Report, error) {
	c := &checker{ctx: ctx, opts: o, dir: dir, report: &Report{Vault: name}, limit: base.NoLimit, options: store, keeps: true}
	c.lookOnly(true)
	err := c.run()
	return c.report, cmp.Or(err, c.leftOut())
}

// openKept gives the replay the vault's own folders for its index and state pages.
func (c *checker) openKept(v *ledger.Ledger) error {
	read := c.replayCache()
	x, _, err := ledger.OpenIndex(c.dir.Sub("index"), c.genesis, read)
	if err != nil {
		return err
	}
	v.Index = x
	x.Unrecorded()
	v.Blocks.SetFinder(ledger.Finder{X: x})
	v.Pages, _, err = statestore.Open(c.dir.Sub("state"), c.genesis.Vault, statestore.Options{Cache: read})
	return err
}

// keepState leaves the state pages as a clean close would: one set, with few puts or none after it. The state cannot
// be read afterwards.
func (s *stateChecker) keepState() error {
	if m := s.r.State(); m.Puts() >= s.options.ClosePuts {
		if _, _, err := s.ledger.Pages.Write(m, s.size); err != nil {
			return fmt.Errorf("state pages: %w", err)
		}
	}
	return cmp.Or(s.ledger.Pages.Finish(s.size), s.keepTiles())
}

// keepValueIndex writes the value and term indexes during the replay, up to the first op lines that are not simply to be read.
// [ledger.Ledger.BuildValueIndex] adds the rest.
func (c *checker) keepValueIndex(ctx context.Context, unverified checkedLog) error {
	notAtHand := errors.New("the op lines are not at hand")
	log := unverified
	log.artifact = func(id record.ID) ([]byte, error) {
		b, err := unverified.artifact(id)
		if err == nil && record.IDOf(b) != id {
			return nil, notAtHand
		}
		return b, err
	}
	_, err := valueindex.NewSet(c.dir, c.genesis).Update(ctx, log, valueindex.Job{To: log.size})
	if errors.Is(err, notAtHand) {
		return nil
	}
	return err
}

// keepTiles writes the tiles that the replay has filled, if the vault is to keep them.
func (s *stateChecker) keepTiles() error {
	if !s.keeps {
		return nil
	}
	return s.ledger.Tiles.Flush()
}

// replayFolder names the place where the replay writes.
func (c *checker) replayFolder() string {
	if c.keeps {
		return "index/ and state/"
	}
	return checkFolder
}
