package block

import (
	"crypto/sha256"
	"hash"
	"hash/maphash"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// A seal compares every artifact in the file with its id, hashes the file for its name, and reads the finished file
// back before it is published. Only the name needs SHA-256. The two comparisons use the tags of [Units], and fall back
// to SHA-256 wherever a tag is missing or differs. So damage is always reported by the code that hashes.

// Fingerprint identifies an id together with the bytes that were hashed for it. It reveals a buffer that its owner
// changed afterwards. It is valid within one process, and bytes from a disk are never judged by it.
type Fingerprint uint64

// FingerprintOf returns the fingerprint of bytes that were just found to have the id.
func FingerprintOf(id record.ID, b []byte) Fingerprint {
	return Fingerprint(maphash.Bytes(frameSeed, id[:]) + maphash.Bytes(frameSeed, b))
}

// maxTagged bounds the bytes of one taggedFrames, which a seal holds in memory.
const maxTagged = 4 << 20

// taggedFrames are consecutive frames of an open block whose artifacts had their ids when they were appended.
type taggedFrames struct {
	first, count uint64 // in frames of the block
	size         int    // in bytes
	tag          tag
}

// TagAppended saves a later seal from hashing artifacts again. section must be what Append has just written to a block,
// and arts what it was encoded from. Only artifacts with a matching Fingerprint get tags. Small sections get none,
// which bounds their memory.
func (s *Store) TagAppended(class string, number uint64, section []byte, arts []Artifact) {
	if !s.units.covers(int64(len(section))) {
		return
	}
	b, _, count := s.openAt(class, number)
	if b == nil || count < len(arts) {
		return // a seal has moved the section to the next block
	}
	tagged := s.units.tagFrames(section, arts, uint64(count-len(arts)))
	s.mu.Lock()
	defer s.mu.Unlock()
	b.tagged = append(b.tagged, tagged...)
}

// tagFrames tags the frames of arts, with which section ends, up to the first whose fingerprint differs.
func (u *Units) tagFrames(section []byte, arts []Artifact, first uint64) (tagged []taggedFrames) {
	frameSize := func(a Artifact) int { return int(frameHeaderLen(int64(len(a.Bytes)))) + len(a.Bytes) + 1 }
	start := len(section)
	for _, a := range arts {
		start -= frameSize(a)
	}
	t := taggedFrames{first: first}
	for i, a := range arts {
		t.count, t.size = t.count+1, t.size+frameSize(a)
		end := start + t.size
		if a.Fingerprint != FingerprintOf(a.ID, section[end-1-len(a.Bytes):end-1]) {
			break
		}
		if t.size < unitSize && i+1 < len(arts) {
			continue
		}
		if t.size <= maxTagged {
			t.tag = u.tagOf(section[start:end])
			tagged = append(tagged, t)
		}
		start, t = end, taggedFrames{first: t.first + t.count}
	}
	return tagged
}

// sealWalk reads the frames of a block back, in order. whole and each are as for hashFrames.
type sealWalk struct {
	units  *Units
	window *window
	whole  hash.Hash
	each   func(e Entry, got record.ID) error

	end    int64  // of the frames so far
	frames uint64 // how many those are
	buf    []byte
}

// upTo is hashFrames for the first count frames, except that it hashes no artifacts whose tag matches.
func (w *sealWalk) upTo(count uint64, tagged []taggedFrames) error {
	for _, t := range tagged {
		if t.first < w.frames || t.first+t.count > count {
			break
		}
		if err := w.hashUpTo(t.first); err != nil || w.frames < t.first {
			return err
		}
		if err := w.passTagged(t); err != nil {
			return err
		}
	}
	return w.hashUpTo(count)
}

func (w *sealWalk) hashUpTo(count uint64) error {
	end, n, err := hashFrames(w.window, w.end, count-w.frames, w.whole, w.each)
	w.end, w.frames = end, w.frames+n
	return err
}

// passTagged advances over the next frames if they have the tag of t.
func (w *sealWalk) passTagged(t taggedFrames) error {
	if w.end+int64(t.size) > w.window.limit {
		return nil
	}
	w.buf = slices.Grow(w.buf[:0], t.size)[:t.size]
	if err := fsx.ReadFull(w.window.r, w.buf, w.end); err != nil || w.units.tagOf(w.buf) != t.tag {
		return err
	}
	_, entries, err := parseSection(w.buf, w.end)
	if err != nil {
		return shiftSyntax(err, w.end)
	}
	for _, e := range entries {
		if err := w.each(e, e.ID); err != nil {
			return err
		}
	}
	w.whole.Write(w.buf)
	w.end, w.frames = w.end+int64(t.size), w.frames+t.count
	return nil
}

// taggingHash is a SHA-256 that also keeps the tags of what is written to it.
type taggingHash struct {
	hash.Hash
	units *Units // nil: it keeps none
	tags  []tag  // of the full units
	rest  []byte // after them
}

// newTaggingHash returns the hash for a file of about so many bytes.
func newTaggingHash(u *Units, size int64) *taggingHash {
	if !u.covers(size) {
		return &taggingHash{Hash: sha256.New()}
	}
	return &taggingHash{Hash: sha256.New(), units: u, rest: make([]byte, 0, unitSize)}
}

// Write implements [io.Writer].
func (h *taggingHash) Write(p []byte) (int, error) {
	for left := p; h.units != nil && len(left) > 0; {
		n := min(len(left), unitSize-len(h.rest))
		h.rest, left = append(h.rest, left[:n]...), left[n:]
		if len(h.rest) == unitSize {
			h.tags, h.rest = append(h.tags, h.units.tagOf(h.rest)), h.rest[:0]
		}
	}
	return h.Hash.Write(p)
}

// matches reports whether the tags show that a file holds exactly the bytes that were hashed.
func (h *taggingHash) matches(f sized) (bool, error) {
	if h.units == nil {
		return false, nil
	}
	size, err := f.Size()
	if err != nil || size != int64(len(h.tags))*unitSize+int64(len(h.rest)) {
		return false, err
	}
	return eachUnit(f, 0, size, func(i int, unit []byte) bool {
		if i == len(h.tags) {
			return slices.Equal(unit, h.rest)
		}
		return h.units.tagOf(unit) == h.tags[i]
	})
}
