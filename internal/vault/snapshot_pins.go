package vault

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/ledger"
	"graven/internal/vaultdir"
)

// retainPins drops what the policy made and does not keep any more: what is more than
// SnapshotKeep, and the oldest of them as long as the pages that are there only for
// their sake take much beside those of now. Callers hold snapping.
func (s *snapshots) retainPins() error {
	var kept []ledger.Pin
	var policy []uint64 // sizes of the policy's
	for _, p := range s.ledger.Pins.Pinned() {
		if !p.Demand {
			policy = append(policy, p.Size)
		}
	}
	for _, p := range s.ledger.Pins.Pinned() {
		if p.Demand || len(policy) <= s.ledger.Options.SnapshotKeep && !s.ledger.Pins.MuchFor(policy) {
			kept = append(kept, p)
			continue
		}
		policy = policy[1:]
		if err := s.discardLists(p.Number); err != nil {
			return err
		}
	}
	return s.ledger.Pins.SavePins(kept)
}

// discardLists removes the lists of a snapshot's pinned files. They follow from the
// log, but for the names of state pages, which go with them; and a list of all blocks
// for every snapshot would grow with the square of their number. They are gone for
// good when it returns: the pin that remembers them goes next.
func (s *snapshots) discardLists(number uint64) error {
	folder := vaultdir.SnapshotFolder(number)
	err := errors.Join(s.ledger.Dir.Discard(folder+"/"+vaultdir.PinnedSegments), s.ledger.Dir.Discard(folder+"/"+vaultdir.PinnedBlocks))
	if err != nil {
		return err
	}
	if err := s.ledger.Dir.Sync(folder + "/" + vaultdir.ManifestName); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// DropSnapshot lets go of the state pages and the lists of pinned files of a
// snapshot. Its record and its manifest stay, and it can still be verified: from the
// log. An unknown number is [base.ErrNotFound]; one that was dropped is fine.
func (v *Vault) DropSnapshot(_ context.Context, number uint64) error {
	v.snapshots.snapping.Lock()
	defer v.snapshots.snapping.Unlock()
	if err := v.Writable(); err != nil {
		return err
	}
	if _, err := v.snapshots.findSnapshot(v.View(), number); err != nil {
		return err
	}
	if err := v.snapshots.discardLists(number); err != nil {
		return err
	}
	if err := v.ledger.Pins.SavePins(slices.DeleteFunc(slices.Clone(v.ledger.Pins.Pinned()), func(p ledger.Pin) bool { return p.Number == number })); err != nil {
		return err
	}
	v.compactor.keeping.Lock()
	defer v.compactor.keeping.Unlock()
	return v.ledger.Pages.Collect()
}

// dropGone ends, at an open for writing, what began when pages of snapshots were
// gone, as in a rebuild: a snapshot that was asked for is kept on if the replay has
// made them again, others are not. Pages that were made again have other names and
// bytes: they are in no list.
func (s *snapshots) dropGone() error {
	if len(s.ledger.Pins.Gone) == 0 {
		return nil
	}
	pins := slices.Clone(s.ledger.Pins.Pinned())
	for _, p := range s.ledger.Pins.Gone {
		drop := s.discardLists
		if p.Demand {
			drop = s.listWithoutPages
		}
		if err := drop(p.Number); err != nil {
			return err
		}
		if _, again := s.ledger.Pages.At(p.Size); again && p.Demand {
			pins = append(pins, p)
		}
	}
	slices.SortFunc(pins, func(a, b ledger.Pin) int { return cmp.Compare(a.Number, b.Number) })
	s.ledger.Pins.Gone = nil
	if err := s.ledger.Dir.Replace(ledger.PinsFile, ledger.PinsText(pins)); err != nil {
		return err
	}
	s.ledger.Pins.SetPins(pins)
	s.ledger.Pins.KeepPages()
	return nil
}

// listWithoutPages takes the pages of the state out of a snapshot's list.
func (s *snapshots) listWithoutPages(number uint64) error {
	name := vaultdir.SnapshotFolder(number) + "/" + vaultdir.PinnedSegments
	text, err := s.ledger.Dir.ReadFile(name, ledger.MaxPinList)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var without []byte
	for line := range strings.Lines(string(text)) {
		if _, file, ok := ParseSum(strings.TrimSuffix(line, "\n")); !ok || !strings.HasPrefix(file, "state/") {
			without = append(without, line...)
		}
	}
	return s.ledger.Dir.Replace(name, without)
}
