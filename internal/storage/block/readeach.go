package block

import (
	"slices"
	"sync"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/util/hashpair"
)

// Wanted is an artifact for [Store.ReadEach]. The zero value names none.
type Wanted struct {
	Ref Ref
	ID  record.ID
}

// Resolver finds the Refs of many places, most of which are in the same block as the one before. It is for one
// goroutine and a short time, because a Ref may become stale.
type Resolver struct {
	Store *Store

	last Place  // a place in a numbered block
	file uint32 // of that block
	fits int64  // each of its frames ends before this offset; 0: nothing is known
}

// Resolve returns the Ref of a Place.
func (r *Resolver) Resolve(p Place) (ref Ref, err error) {
	sameBlock := !p.Chunks && p.Number == r.last.Number && p.Class == r.last.Class
	if sameBlock && p.Offset >= 0 && p.Offset < r.fits-int64(p.Size) {
		return Ref{file: r.file, size: p.Size, off: p.Offset}, nil
	}
	ref, r.fits, err = r.Store.resolveWithin(p)
	r.last, r.file = p, ref.file
	return ref, err
}

const (
	maxStretch = 256 << 10 // bytes that one read takes for several artifacts
	maxGap     = 2 << 10   // bytes between two artifacts that are cheaper to read than to skip
)

// ReadEach calls fn for each wanted artifact in turn, and stops at the first error of fn.
// Artifacts that follow each other closely in a file are fetched with one read.
//
// If ok is true, b has been hashed and is valid until fn returns. If not, the artifact is
// empty, large, or not intact at that place. [Store.Read] then finds it or reports the damage.
func (s *Store) ReadEach(list []Wanted, fn func(i int, b []byte, ok bool) error) error {
	room := readRooms.Get().(*readRoom)
	defer readRooms.Put(room)
	for i := 0; i < len(list); {
		n, size := stretch(list[i:])
		some, start := list[i:i+n], list[i].Ref
		room.bytes, room.ids = slices.Grow(room.bytes[:0], size)[:size], slices.Grow(room.ids[:0], n)[:n]
		artifact := func(k int) []byte {
			ref := some[k].Ref
			return room.bytes[ref.off-start.off:][:ref.size:ref.size]
		}
		read := size > 0 && s.readStretch(start, room.bytes)
		if read {
			hashpair.Sums(room.ids, nil, artifact)
		}
		for k := range some {
			var b []byte
			if read {
				b = artifact(k)
			}
			if err := fn(i+k, b, read && room.ids[k] == some[k].ID); err != nil {
				return err
			}
		}
		i += n
	}
	return nil
}

// readRoom is the memory of one call of ReadEach.
type readRoom struct {
	bytes []byte
	ids   []record.ID
}

var readRooms = sync.Pool{New: func() any { return new(readRoom) }}

// stretch returns how many artifacts at the start of a list one read covers, at least one, and
// the length of that read. A length of 0 means that the first one is not to be read this way.
func stretch(list []Wanted) (n, size int) {
	start := list[0].Ref
	end := start.off
	for ; n < len(list); n++ {
		r := list[n].Ref
		if r.size == 0 || r.file != start.file || r.off < end || r.off-end > maxGap || r.off+r.Size()-start.off > maxStretch {
			break
		}
		end = r.off + r.Size()
	}
	return max(n, 1), int(end - start.off)
}

// readStretch fills b from where an artifact begins, and reports whether it could.
func (s *Store) readStretch(start Ref, b []byte) bool {
	h, err := s.files.open(s.source(start.file))
	if err != nil {
		return false
	}
	defer s.files.release(h)
	return disposed(h.File, 0) == nil && fsx.ReadFull(h, b, start.off) == nil
}
