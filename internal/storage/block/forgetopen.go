package block

import "hash/maphash"

// The sizes of a frameEntry and a slot.
const entryBytes, slotBytes = 48, 12

// Weight returns about how many bytes the places of the artifacts in memory take.
func (s *Store) Weight() (bytes int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, c := range s.classes {
		for _, of := range []*catalog{c.artifacts, c.chunks} {
			bytes += int64(of.used*entryBytes + len(of.slots)*slotBytes)
		}
	}
	return bytes
}

// ForgetOpen is [Store.Forget], and also for the frames of open blocks before the mark. They become the block's
// [Prefix], as if loading had skipped them. It waits for a seal or an append that is under way.
func (s *Store) ForgetOpen(before Mark) {
	s.Forget(before)
	s.sealing.Lock()
	defer s.sealing.Unlock()
	s.write.Lock()
	defer s.write.Unlock()
	for _, at := range before.Classes {
		at = s.settled(at)
		s.mu.Lock()
		c := s.lookupClass(at.Class)
		for number, b := range c.open {
			count := b.count
			if number == at.Number {
				count = min(count, int(at.Count))
			}
			if number <= at.Number && count > b.frames.skipped && !c.stray && b.broken == nil {
				b.forget(c.artifacts, count)
				s.forgotten++
			}
		}
		s.mu.Unlock()
	}
}

// forget extends the prefix of a block to count frames. Callers hold sealing, write and mu.
func (b *openBlock) forget(c *catalog, count int) {
	if b.forgotten == (frameSum{}) {
		b.forgotten.after = b.prefix.Count
	}
	var kept []Entry
	for e := range b.frames.all() {
		if b.prefix.Count == uint64(count) {
			kept = append(kept, e)
			continue
		}
		b.prefix = Prefix{Class: b.class, Number: b.number, Count: b.prefix.Count + 1, End: e.end(), Last: e.ID}
		b.forgotten.add(e)
	}
	c.cut(b.frames, 0)
	b.frames.skipped, b.frames.pages = count, nil
	for _, e := range kept {
		c.put(b.frames, e.ID, e.Offset, uint32(e.Size))
	}
}

// frameSum stands for the frames that were forgotten, so that a seal still notices if the file has others.
type frameSum struct {
	after uint64 // frames of the block before the first of them
	sum   uint64
}

var frameSeed = maphash.MakeSeed()

func (f *frameSum) add(e Entry) { f.sum += maphash.Comparable(frameSeed, e) }
