package block

import (
	"io"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Leave gives a block the stub of an eviction although only an archive has it. It reads the header, the table of
// contents and the artifacts to keep, and hashes those artifacts. keep gets the table, and returns them or refuses the
// block. Nothing else is verified. The error is [ErrStays] as for [Store.Evict].
//
// A stub from an earlier call saves the reads of what it has. The vault must not be in use.
func (s *removal) Leave(rec record.Block, location string, archived io.ReaderAt, keep func([]Entry) ([]Entry, error)) (err error) {
	if !validLocation(location) || rec.Class == record.ClassLog {
		return invalid("leave block %v at %q", rec.ID, location)
	}
	l, table := Layout{Header: s.headerOf(rec)}, archived
	var earlier *remnant
	if f, err := s.dir.Open(evictedName(rec.ID)); err == nil {
		defer f.Close()
		if r, err := parseRemnant(f, rec.ID); err == nil && r.location == location && r.verify() == nil {
			earlier, table = r, r
		}
	}
	if l.Entries, _, err = s.readTOC(sealedName(rec.ID), table, rec); err != nil {
		return err
	}
	kept, err := keep(l.Entries)
	if err != nil {
		return err
	}
	if n := len(l.Entries); rec.Number == nil && n > 0 && !slices.Contains(kept, l.Entries[n-1]) {
		kept = append(kept, l.Entries[n-1])
	}
	if len(l.Entries) == 0 || l.remnant(rec, location, kept).stays() {
		return ErrStays
	}
	values := map[Entry][]byte{}
	wanted := slices.DeleteFunc(slices.Clone(kept), func(e Entry) bool {
		if earlier != nil {
			values[e] = ReadEntry(earlier, e)
		}
		return values[e] != nil
	})
	if err := readRanges(location, archived, wanted, values); err != nil {
		return err
	}
	if rec.Number == nil {
		listed := Layout{Entries: slices.Clone(l.Entries)}
		if !listed.NameChunks(values[kept[len(kept)-1]]) || !slices.Equal(listed.Entries, l.Entries) {
			return &Damage{File: location, Offset: l.End(), What: "toc", Wanted: "the chunks of the list", Got: "others"}
		}
	}
	dir := s.dir.WithRules(fsx.EvictionRules())
	if err := dir.Discard(sealedName(rec.ID)); err != nil { // an unverified download, which would count for more than the stub
		return err
	}
	return dir.ReplaceFrom(evictedName(rec.ID), func(w io.Writer) error {
		return l.writeRemnant(w, rec, location, kept, func(e Entry) ([]byte, error) { return values[e], nil })
	})
}

// readRanges reads and hashes artifacts. Those that are close together share a request.
func readRanges(file string, from io.ReaderAt, entries []Entry, into map[Entry][]byte) error {
	const gap = 4 << 10
	for len(entries) > 0 {
		n, start := 1, entries[0].Offset
		for n < len(entries) && entries[n].Offset-entries[n-1].end() <= gap && entries[n].end()-start <= maxAhead {
			n++
		}
		b := make([]byte, entries[n-1].end()-start)
		if err := fsx.ReadFull(from, b, start); err != nil {
			return err
		}
		for _, e := range entries[:n] {
			into[e] = slices.Clone(b[e.Offset-start:][:e.Size])
			if got := record.IDOf(into[e]); got != e.ID {
				return &Damage{File: file, Offset: e.Offset, What: "artifact", ID: e.ID, Wanted: e.ID.String(), Got: got.String()}
			}
		}
		entries = entries[n:]
	}
	return nil
}

// Left returns the number of blocks that only an archive has, and their bytes that no stub keeps.
func (s *removal) Left() (blocks int, bytes int64, err error) {
	ids, err := s.evictedStubs()
	for _, id := range ids {
		if r := s.remnantOf(id); r != nil && r.location != lostLocation {
			blocks, bytes = blocks+1, bytes+r.size-r.spans.total()
		}
	}
	return blocks, bytes, err
}
