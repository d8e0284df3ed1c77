package ledger

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
)

// MaxPinList bounds a list of pinned files in bytes: more files than a backup can hold.
const MaxPinList = 512 << 20

// Pin says that the state pages and the lists of a snapshot are kept. The pins stand
// in the file snapshots/kept, one a line; without it nothing is kept, and nothing
// lost that the log does not have.
type Pin struct {
	Number, Size uint64
	Demand       bool // somebody asked for it; otherwise the policy did
}

const PinsFile = vaultdir.SnapshotsName + "/kept"

func PinsText(pins []Pin) []byte {
	var b []byte
	for _, p := range pins {
		b = fmt.Appendf(b, "%d %d %s\n", p.Number, p.Size, map[bool]string{true: "demand", false: "policy"}[p.Demand])
	}
	return b
}

// pinSet is the snapshots whose state pages are kept.
type pinSet struct {
	ledger *Ledger
	Gone   []Pin // while loading: those whose pages were gone

	mu   sync.Mutex // guards kept
	kept []Pin      // by number
}

// ReadPins returns the pins in a vault's folder. After an error they are not to be trusted.
func ReadPins(dir fsx.Dir) (pins []Pin, err error) {
	text, err := dir.ReadFile(PinsFile, MaxPinList)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range strings.Lines(string(text)) {
		var p Pin
		var why string
		if _, scan := fmt.Sscanf(line, "%d %d %s\n", &p.Number, &p.Size, &why); scan != nil && err == nil {
			err = fmt.Errorf("invalid line %q", line)
		}
		p.Demand = why == "demand"
		pins = append(pins, p)
	}
	if err == nil && string(PinsText(pins)) != string(text) {
		err = errors.New("the text is not in canonical form")
	}
	return pins, err
}

// readPins reads them at an open. What cannot be read keeps nothing.
func (s *pinSet) readPins() {
	pins, err := ReadPins(s.ledger.Dir)
	if err != nil {
		s.ledger.Note("%s: %v; the state pages of older snapshots will not be kept", PinsFile, err)
		return
	}
	// Now, before a replay writes sets of its own, which may come to the same positions.
	var kept []Pin
	for _, p := range pins {
		if _, ok := s.ledger.Pages.At(p.Size); ok {
			kept = append(kept, p)
		} else {
			s.Gone = append(s.Gone, p)
		}
	}
	s.SetPins(kept)
}

func (s *pinSet) SetPins(pins []Pin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = pins
}

// Pinned returns the pins, by number. Nobody may change them.
func (s *pinSet) Pinned() []Pin {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.kept
}

// KeepPages lets the state's pages be kept at the sizes of all pins, and others. Of
// those that are gone a replay may make some again.
func (s *pinSet) KeepPages(sizes ...uint64) {
	for _, p := range s.Pinned() {
		sizes = append(sizes, p.Size)
	}
	for _, p := range s.Gone {
		if p.Demand {
			sizes = append(sizes, p.Size)
		}
	}
	s.ledger.Pages.Keep(sizes...)
}

// asksFor reports whether a replay is to make the pages of a snapshot again: somebody
// asked for it, and they are gone.
func (s *pinSet) asksFor(size uint64) bool {
	return slices.ContainsFunc(s.Gone, func(p Pin) bool { return p.Demand && p.Size == size })
}

// SavePins replaces the pins, on disk first: a crash between the two keeps less than
// it says, never more.
func (s *pinSet) SavePins(pins []Pin) error {
	if slices.Equal(pins, s.Pinned()) {
		return nil
	}
	if err := s.ledger.Dir.Replace(PinsFile, PinsText(pins)); err != nil {
		return err
	}
	s.SetPins(pins)
	s.KeepPages()
	return nil
}

// AddPin adds the pin of a snapshot that is about to be recorded. One of its number
// or a later one is of an attempt that was not.
func (s *pinSet) AddPin(p Pin) error {
	pins := slices.DeleteFunc(slices.Clone(s.Pinned()), func(old Pin) bool { return old.Number >= p.Number })
	return s.SavePins(append(pins, p))
}

// MuchFor reports whether the pages that snapshots of these sizes alone need take more
// than an eighth of those of now, and not only a little.
func (s *pinSet) MuchFor(sizes []uint64) bool {
	extra, living := s.ledger.Pages.Extra(sizes...)
	return extra > max(s.ledger.Options.SnapshotBytes, living/8)
}
