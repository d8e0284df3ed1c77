package snapshot

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
)

// Retain drops what the policy made and does not keep any more: what is more than
// SnapshotKeep, and the oldest of them as long as the pages that are there only for
// their sake take much beside those of now.
func Retain(l *ledger.Ledger) error {
	var kept []ledger.Pin
	var policy []uint64 // sizes of the policy's
	for _, p := range l.Pins.Pinned() {
		if !p.Demand {
			policy = append(policy, p.Size)
		}
	}
	for _, p := range l.Pins.Pinned() {
		if p.Demand || len(policy) <= l.Options.SnapshotKeep && !l.Pins.MuchFor(policy) {
			kept = append(kept, p)
			continue
		}
		policy = policy[1:]
		if err := discardLists(l, p.Number); err != nil {
			return err
		}
	}
	return l.Pins.SavePins(kept)
}

// discardLists removes the lists of a snapshot's pinned files. They follow from the
// log, but for the names of state pages, which go with them; and a list of all blocks
// for every snapshot would grow with the square of their number. They are gone for
// good when it returns: the pin that remembers them goes next.
func discardLists(l *ledger.Ledger, number uint64) error {
	folder := vaultdir.SnapshotFolder(number)
	err := errors.Join(l.Dir.Discard(folder+"/"+vaultdir.PinnedSegments), l.Dir.Discard(folder+"/"+vaultdir.PinnedBlocks))
	if err != nil {
		return err
	}
	if err := l.Dir.Sync(folder + "/" + vaultdir.ManifestName); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// DropGone ends, at an open for writing, what began when pages of snapshots were
// gone, as in a rebuild: a snapshot that was asked for is kept on if the replay has
// made them again, others are not. Pages that were made again have other names and
// bytes: they are in no list.
func DropGone(l *ledger.Ledger) error {
	if len(l.Pins.Gone) == 0 {
		return nil
	}
	pins := slices.Clone(l.Pins.Pinned())
	for _, p := range l.Pins.Gone {
		drop := discardLists
		if p.Demand {
			drop = listWithoutPages
		}
		if err := drop(l, p.Number); err != nil {
			return err
		}
		if _, again := l.Pages.At(p.Size); again && p.Demand {
			pins = append(pins, p)
		}
	}
	slices.SortFunc(pins, func(a, b ledger.Pin) int { return cmp.Compare(a.Number, b.Number) })
	l.Pins.Gone = nil
	if err := l.Dir.Replace(ledger.PinsFile, ledger.PinsText(pins)); err != nil {
		return err
	}
	l.Pins.SetPins(pins)
	l.Pins.KeepPages()
	return nil
}

// listWithoutPages takes the pages of the state out of a snapshot's list.
func listWithoutPages(l *ledger.Ledger, number uint64) error {
	name := vaultdir.SnapshotFolder(number) + "/" + vaultdir.PinnedSegments
	text, err := l.Dir.ReadFile(name, ledger.MaxPinList)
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
	return l.Dir.Replace(name, without)
}

// Drop removes the lists and the pin of a snapshot. Its state pages go with the next collection.
func Drop(l *ledger.Ledger, number uint64) error {
	if err := discardLists(l, number); err != nil {
		return err
	}
	return l.Pins.SavePins(slices.DeleteFunc(slices.Clone(l.Pins.Pinned()), func(p ledger.Pin) bool { return p.Number == number }))
}

// Demand keeps the pages and lists of a snapshot until it is dropped. It does nothing if they are gone.
func Demand(l *ledger.Ledger, number uint64) error {
	pins := slices.Clone(l.Pins.Pinned())
	for i := range pins {
		pins[i].Demand = pins[i].Demand || pins[i].Number == number
	}
	return l.Pins.SavePins(pins)
}
