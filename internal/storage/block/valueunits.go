package block

// The fast way to read a range of a chunked value: from a file on this disk, verified by the tags of [Units]. After any
// failure the caller reads the whole chunk instead, which finds other copies and reports damage.

import (
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// withUnits calls use with the file and the tags of chunk i, and reports whether there are both and use has succeeded.
func (v *Value) withUnits(i uint64, use func(h *handle, ref Ref, tags []tag) bool) bool {
	s, id, size := v.s, v.list.Chunks[i], int64(v.list.length(i))
	if !s.units.covers(size) {
		return false
	}
	ref, ok, err := s.lookupPart(id)
	if err != nil || !ok {
		return false
	}
	h, ref := s.openLocal(ref, id)
	if h == nil {
		return false
	}
	defer s.files.release(h)
	if ref.Size() != size {
		return false
	}
	tags := s.units.verify(h, ref, id)
	return int64(len(tags)) == (size+unitSize-1)/unitSize && use(h, ref, tags)
}

// openLocal opens a file that has the bytes of an artifact: that of ref, or another copy if ref's block is disposed of.
// The handle is nil if there is none.
func (s *Store) openLocal(ref Ref, id record.ID) (*handle, Ref) {
	refs := []Ref{ref}
	for i := 0; i < len(refs); i++ {
		h, err := s.files.open(s.source(refs[i].file))
		if err != nil {
			continue
		}
		_, evicted := h.File.(*remnant)
		gone := disposed(h.File, 0) != nil
		if !evicted && !gone {
			return h, refs[i]
		}
		if s.files.release(h); gone && i == 0 {
			others, _ := s.copiesOf(id) // the read of the whole chunk reports the error
			refs = append(refs, others...)
		}
	}
	return nil, ref
}

// readUnits fills p from an offset in chunk i, and reports whether it could. p must end within the chunk. Callers hold mu.
func (v *Value) readUnits(i uint64, p []byte, off int64) bool {
	whole := p
	ok := v.withUnits(i, func(h *handle, ref Ref, tags []tag) bool {
		read := func(unit []byte, start int64) bool {
			return fsx.ReadFull(h, unit, ref.off+start) == nil && v.s.units.tagOf(unit) == tags[start/unitSize]
		}
		for len(p) > 0 {
			start := off - off%unitSize
			n := int(min(unitSize, ref.Size()-start))
			if start == off && n <= len(p) {
				if !read(p[:n], start) {
					return false
				}
			} else if v.keepUnit(i*v.list.Chunk+uint64(start), n, func(unit []byte) bool { return read(unit, start) }) {
				n = copy(p, v.unit[off-start:])
			} else {
				return false
			}
			p, off = p[n:], off+int64(n)
		}
		return true
	})
	if !ok {
		clear(whole) // it may have bytes that failed
	}
	return ok
}

// keepUnit makes v.unit the unit of n bytes at a position in the value, and reports whether it could. Callers hold mu.
func (v *Value) keepUnit(pos uint64, n int, read func([]byte) bool) bool {
	if len(v.unit) > 0 && v.unitAt == pos {
		return true
	}
	if v.unit == nil {
		v.unit = make([]byte, unitSize)
	}
	if v.unit, v.unitAt = v.unit[:n], pos; !read(v.unit) {
		v.unit = v.unit[:0]
	}
	return len(v.unit) > 0
}

// Prepare verifies the chunk that has an offset, so that a later read of it is fast. It takes no turn with reads, keeps
// no bytes, and leaves errors to the read.
func (v *Value) Prepare(off int64) {
	if off >= 0 && uint64(off) < v.list.Size {
		v.withUnits(uint64(off)/v.list.Chunk, func(*handle, Ref, []tag) bool { return true })
	}
}

// ChunkSize is the length of each chunk but the last, in bytes.
func (v *Value) ChunkSize() uint64 { return v.list.Chunk }
