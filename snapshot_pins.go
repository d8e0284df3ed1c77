package graven

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
)

// pin says that the state pages and the lists of a snapshot are kept. The pins stand
// in the file snapshots/kept, one a line; without it nothing is kept, and nothing
// lost that the log does not have.
type pin struct {
	number, size uint64
	demand       bool // somebody asked for it; otherwise the policy did
}

const pinsFile = snapshotsName + "/kept"

func pinsText(pins []pin) []byte {
	var b []byte
	for _, p := range pins {
		b = fmt.Appendf(b, "%d %d %s\n", p.number, p.size, map[bool]string{true: "demand", false: "policy"}[p.demand])
	}
	return b
}

// pinSet is the snapshots whose state pages are kept.
type pinSet struct {
	ledger *Ledger
	gone   []pin // while loading: those whose pages were gone

	mu   sync.Mutex // guards kept
	kept []pin      // by number
}

// readPins reads them at an open. What cannot be read keeps nothing.
func (s *pinSet) readPins() {
	text, err := s.ledger.dir.ReadFile(pinsFile, maxPinList)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var pins []pin
	for line := range strings.Lines(string(text)) {
		var p pin
		var why string
		if _, scan := fmt.Sscanf(line, "%d %d %s\n", &p.number, &p.size, &why); scan != nil && err == nil {
			err = fmt.Errorf("invalid line %q", line)
		}
		p.demand = why == "demand"
		pins = append(pins, p)
	}
	if err == nil && string(pinsText(pins)) != string(text) {
		err = errors.New("the text is not in canonical form")
	}
	if err != nil {
		s.ledger.note("%s: %v; the state pages of older snapshots will not be kept", pinsFile, err)
		return
	}
	// Now, before a replay writes sets of its own, which may come to the same positions.
	var kept []pin
	for _, p := range pins {
		if _, ok := s.ledger.pages.At(p.size); ok {
			kept = append(kept, p)
		} else {
			s.gone = append(s.gone, p)
		}
	}
	s.setPins(kept)
}

func (s *pinSet) setPins(pins []pin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = pins
}

// pinned returns the pins, by number. Nobody may change them.
func (s *pinSet) pinned() []pin {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.kept
}

// keepPages lets the state's pages be kept at the sizes of all pins, and others. Of
// those that are gone a replay may make some again.
func (s *pinSet) keepPages(sizes ...uint64) {
	for _, p := range s.pinned() {
		sizes = append(sizes, p.size)
	}
	for _, p := range s.gone {
		if p.demand {
			sizes = append(sizes, p.size)
		}
	}
	s.ledger.pages.Keep(sizes...)
}

// asksFor reports whether a replay is to make the pages of a snapshot again: somebody
// asked for it, and they are gone.
func (s *pinSet) asksFor(size uint64) bool {
	return slices.ContainsFunc(s.gone, func(p pin) bool { return p.demand && p.size == size })
}

// savePins replaces the pins, on disk first: a crash between the two keeps less than
// it says, never more.
func (s *pinSet) savePins(pins []pin) error {
	if slices.Equal(pins, s.pinned()) {
		return nil
	}
	if err := s.ledger.dir.Replace(pinsFile, pinsText(pins)); err != nil {
		return err
	}
	s.setPins(pins)
	s.keepPages()
	return nil
}

// addPin adds the pin of a snapshot that is about to be recorded. One of its number
// or a later one is of an attempt that was not.
func (s *pinSet) addPin(p pin) error {
	pins := slices.DeleteFunc(slices.Clone(s.pinned()), func(old pin) bool { return old.number >= p.number })
	return s.savePins(append(pins, p))
}

// retainPins drops what the policy made and does not keep any more: what is more than
// SnapshotKeep, and the oldest of them as long as the pages that are there only for
// their sake take much beside those of now. Callers hold snapping.
func (s *snapshots) retainPins() error {
	var kept []pin
	var policy []uint64 // sizes of the policy's
	for _, p := range s.ledger.pins.pinned() {
		if !p.demand {
			policy = append(policy, p.size)
		}
	}
	for _, p := range s.ledger.pins.pinned() {
		if p.demand || len(policy) <= s.ledger.opts.SnapshotKeep && !s.ledger.pins.muchFor(policy) {
			kept = append(kept, p)
			continue
		}
		policy = policy[1:]
		if err := s.discardLists(p.number); err != nil {
			return err
		}
	}
	return s.ledger.pins.savePins(kept)
}

// muchFor reports whether the pages that snapshots of these sizes alone need take more
// than an eighth of those of now, and not only a little.
func (s *pinSet) muchFor(sizes []uint64) bool {
	extra, living := s.ledger.pages.Extra(sizes...)
	return extra > max(s.ledger.opts.snapshotBytes, living/8)
}

// discardLists removes the lists of a snapshot's pinned files. They follow from the
// log, but for the names of state pages, which go with them; and a list of all blocks
// for every snapshot would grow with the square of their number. They are gone for
// good when it returns: the pin that remembers them goes next.
func (s *snapshots) discardLists(number uint64) error {
	folder := snapshotFolder(number)
	err := errors.Join(s.ledger.dir.Discard(folder+"/"+pinnedSegments), s.ledger.dir.Discard(folder+"/"+pinnedBlocks))
	if err != nil {
		return err
	}
	if err := s.ledger.dir.Sync(folder + "/" + manifestName); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// DropSnapshot lets go of the state pages and the lists of pinned files of a
// snapshot. Its record and its manifest stay, and it can still be verified: from the
// log. An unknown number is [ErrNotFound]; one that was dropped is fine.
func (v *Vault) DropSnapshot(_ context.Context, number uint64) error {
	v.snapshots.snapping.Lock()
	defer v.snapshots.snapping.Unlock()
	if err := v.writable(); err != nil {
		return err
	}
	if _, err := v.snapshots.findSnapshot(v.View(), number); err != nil {
		return err
	}
	if err := v.snapshots.discardLists(number); err != nil {
		return err
	}
	if err := v.ledger.pins.savePins(slices.DeleteFunc(slices.Clone(v.ledger.pins.pinned()), func(p pin) bool { return p.number == number })); err != nil {
		return err
	}
	v.compactor.keeping.Lock()
	defer v.compactor.keeping.Unlock()
	return v.ledger.pages.Collect()
}

// dropGone ends, at an open for writing, what began when pages of snapshots were
// gone, as in a rebuild: a snapshot that was asked for is kept on if the replay has
// made them again, others are not. Pages that were made again have other names and
// bytes: they are in no list.
func (s *snapshots) dropGone() error {
	if len(s.ledger.pins.gone) == 0 {
		return nil
	}
	pins := slices.Clone(s.ledger.pins.pinned())
	for _, p := range s.ledger.pins.gone {
		drop := s.discardLists
		if p.demand {
			drop = s.listWithoutPages
		}
		if err := drop(p.number); err != nil {
			return err
		}
		if _, again := s.ledger.pages.At(p.size); again && p.demand {
			pins = append(pins, p)
		}
	}
	slices.SortFunc(pins, func(a, b pin) int { return cmp.Compare(a.number, b.number) })
	s.ledger.pins.gone = nil
	if err := s.ledger.dir.Replace(pinsFile, pinsText(pins)); err != nil {
		return err
	}
	s.ledger.pins.setPins(pins)
	s.ledger.pins.keepPages()
	return nil
}

// listWithoutPages takes the pages of the state out of a snapshot's list.
func (s *snapshots) listWithoutPages(number uint64) error {
	name := snapshotFolder(number) + "/" + pinnedSegments
	text, err := s.ledger.dir.ReadFile(name, maxPinList)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var without []byte
	for line := range strings.Lines(string(text)) {
		if _, file, ok := parseSum(strings.TrimSuffix(line, "\n")); !ok || !strings.HasPrefix(file, "state/") {
			without = append(without, line...)
		}
	}
	return s.ledger.dir.Replace(name, without)
}
