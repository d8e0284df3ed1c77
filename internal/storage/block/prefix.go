package block

import (
	"io"
	"slices"
	"strconv"

	"graven/internal/format/record"
)

// Prefix is the first frames of an open block, up to a [Mark]. The [Finder] knows where their artifacts are, so
// loading can skip them if it knows where they end. The index does not say that; a Prefix does.
//
// A Prefix is not trusted. It is used only if its Count is that of the Mark, the Finder has Last right before End,
// and the Finder does not have the frame that the file has at End. No other offset passes these tests.
type Prefix struct {
	Class  string
	Number uint64    // of the block
	Count  uint64    // artifacts
	End    int64     // offset after the last frame
	Last   record.ID // the artifact in the last frame
}

// minPrefix is the least number of bytes that are worth skipping.
const minPrefix = 32 << 10

// Prefixes returns the prefixes of the open blocks that a mark is in, by class. Short ones are left out.
func Prefixes(s *Store, m Mark) (prefixes []Prefix) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, at := range m.Classes {
		b := s.lookupClass(at.Class).open[at.Number]
		if b == nil || at.Count > uint64(b.count) {
			continue
		}
		p := b.prefix
		if i := int(at.Count) - b.frames.skipped; i > 0 {
			e := b.frames.entry(i - 1)
			end := Entry{Offset: e.off, Size: int64(e.size)}.end()
			p = Prefix{Class: at.Class, Number: at.Number, Count: at.Count, End: end, Last: e.id}
		}
		if p.Count == at.Count && p.End >= minPrefix {
			prefixes = append(prefixes, p)
		}
	}
	return prefixes
}

// SkipPrefixes lets [Store.LoadOpen] skip prefixes that end at m, which must be the Finder's mark. Damage in a prefix
// is then found when its artifacts are read, and when the block is sealed or checked.
func SkipPrefixes(s *Store, m Mark, prefixes []Prefix) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range prefixes {
		c := s.classes[p.Class]
		if at := m.of(p.Class); c != nil && p.Count > 0 && at.Number == p.Number && at.Count == p.Count {
			c.skippable = p
		}
	}
}

// skip registers the prefix of a block that is being loaded, if there is one that holds. It returns the offset at
// which loading continues: first, if nothing is skipped. Callers hold write.
func (b *openBlock) skip(s *Store, p Prefix, w *window, first int64, want int) int64 {
	if p.Count == 0 || p.Number != b.number || p.Count > uint64(want) || p.End <= first || p.End > w.limit {
		return first
	}
	s.mu.Lock()
	b.size = p.End // a place resolves only within the block's size
	s.mu.Unlock()
	holds := p.holds(s, b.source, w)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !holds {
		b.size = 0
		return first
	}
	b.prefix, b.count, b.frames.skipped = p, int(p.Count), int(p.Count)
	return p.End
}

// holds compares a prefix with the Finder and with the block's file.
func (p Prefix) holds(s *Store, source uint32, w *window) bool {
	ref, ok, err := s.find(p.Last, inClass(p.Class))
	last := Entry{ID: p.Last, Offset: ref.off, Size: ref.Size()}
	if err != nil || !ok || ref.file != source || last.end() != p.End || last.start() < 0 {
		return false
	}
	walk := frames{w: w, next: last.start()}
	if e, ok, err := walk.read(); err != nil || !ok || e != last {
		return false
	}
	next, ok, err := walk.read()
	if err != nil || !ok {
		return err == nil
	}
	// The place of a known frame is after End, so it does not resolve, which is an error.
	_, known, err := s.find(next.ID, inClass(p.Class))
	return err == nil && !known
}

// entries returns the frames of a block in order. Those of a skipped prefix are read from the file, r; where that is
// damaged, the rest of the prefix is left out.
func (b *openBlock) entries(s *Store, r io.ReaderAt) []Entry {
	s.mu.RLock()
	prefix := b.prefix
	s.mu.RUnlock()
	var all []Entry
	walk := frames{w: newWindow(r, prefix.End), next: s.headerLen(b.class, b.number)}
	for range prefix.Count {
		e, ok, err := walk.read()
		if err != nil || !ok {
			break
		}
		all = append(all, e)
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	all = slices.Grow(all, b.frames.n)
	for e := range b.frames.all() {
		all = append(all, e)
	}
	return all
}

// holdsExactly reports whether these are the frames of a block.
func (b *openBlock) holdsExactly(s *Store, want []Entry) bool {
	h, err := s.files.open(s.source(b.source))
	if err != nil {
		return false
	}
	defer s.files.release(h)
	return slices.Equal(b.entries(s, h), want)
}

// prefixCheck verifies the frames of a skipped prefix, in order, as loading them would have.
type prefixCheck struct {
	prefix    Prefix
	want, got frameSum
	seen      map[record.ID]struct{}
}

// covers reports whether the next frame belongs to the prefix.
func (c *prefixCheck) covers() bool { return uint64(len(c.seen)) < c.prefix.Count }

// frame verifies the next frame. loaded says that its artifact is in memory, and so at another place too.
func (c *prefixCheck) frame(file string, e Entry, loaded bool) error {
	if c.seen == nil {
		c.seen = make(map[record.ID]struct{}, c.prefix.Count)
	}
	if _, twice := c.seen[e.ID]; twice || loaded {
		return &Damage{File: file, Offset: e.start(), What: "frame", ID: e.ID, Wanted: "an artifact that the class does not have yet", Got: "a duplicate"}
	}
	if c.seen[e.ID] = struct{}{}; c.want != (frameSum{}) && uint64(len(c.seen)) > c.want.after {
		c.got.add(e)
	}
	if !c.covers() && (e.ID != c.prefix.Last || e.end() != c.prefix.End) {
		wanted := "artifact " + c.prefix.Last.String() + " up to offset " + strconv.FormatInt(c.prefix.End, 10)
		return &Damage{File: file, Offset: e.start(), What: "frame", ID: e.ID, Wanted: wanted, Got: e.ID.String()}
	}
	if !c.covers() && c.got.sum != c.want.sum {
		return &Damage{File: file, Offset: e.start(), What: "frame", Wanted: "the artifacts that were appended up to this one", Got: "others"}
	}
	return nil
}
