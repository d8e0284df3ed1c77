package block

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"sync"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/util/cache"
)

const (
	// unitSize is how many bytes of a chunk one tag covers.
	unitSize = 128 << 10
	// tagsMemory bounds the tags of all vaults of a store, in bytes. It is enough for about 25 GiB of values.
	tagsMemory = 4 << 20
	// tagsOverhead estimates what the cache needs for one chunk besides its tags, in bytes.
	tagsOverhead = 192
)

// tag is the GMAC of one unit (NIST SP 800-38D).
type tag [16]byte

// Units lets a reader verify a part of a chunk without hashing all of it. Whoever has bytes with a chunk's SHA-256
// leaves a tag for each unit of them here. Bytes from the disk that have the same tag are then the same bytes.
//
// The key is random, and neither it nor a tag ever leaves memory. So one nonce serves for all, and someone who changes a
// file matches a tag with a probability of about 2^-115. A nil *Units knows no tags. It is safe for concurrent use.
type Units struct {
	mac  func() cipher.AEAD // nil if there is no key
	tags *cache.Cache[record.ID, []tag]

	mu      sync.Mutex
	reading map[record.ID]chan struct{} // chunks that are being verified; closed at the end
}

// NewUnits returns an empty set of tags. It reads its key from random when it meets the first large chunk.
func NewUnits(random io.Reader) *Units {
	return &Units{
		tags:    cache.New[record.ID, []tag](tagsMemory, func(id record.ID) uint64 { return binary.BigEndian.Uint64(id[:]) }),
		reading: map[record.ID]chan struct{}{},
		mac: sync.OnceValue(func() cipher.AEAD {
			var key [32]byte
			if _, err := io.ReadFull(random, key[:]); err != nil {
				return nil // every read then hashes whole chunks
			}
			block, _ := aes.NewCipher(key[:]) // the length is right
			mac, _ := cipher.NewGCM(block)    // nil if a FIPS mode forbids it
			return mac
		}),
	}
}

// ShareUnits lets the store use and add to a set of tags. Call it before the first read or upload.
func (s *Store) ShareUnits(u *Units) { s.units = u }

// covers reports whether a chunk of some size gets tags.
func (u *Units) covers(size int64) bool { return u != nil && size > unitSize && u.mac() != nil }

func (u *Units) tagOf(unit []byte) tag {
	var t tag
	var nonce [12]byte
	u.mac().Seal(t[:0], nonce[:], nil, unit)
	return t
}

// known returns the tags of a chunk, or nil.
func (u *Units) known(id record.ID) []tag {
	if u == nil {
		return nil
	}
	tags, _ := u.tags.Get(id)
	return tags
}

func (u *Units) keep(id record.ID, tags []tag) {
	u.tags.Put(id, tags, tagsOverhead+int64(len(tags)*len(tag{})))
}

// tagsOf returns the tags of a chunk, or nil if it gets none.
func (u *Units) tagsOf(chunk []byte) []tag {
	if !u.covers(int64(len(chunk))) {
		return nil
	}
	tags := make([]tag, 0, (len(chunk)+unitSize-1)/unitSize)
	for ; len(chunk) > 0; chunk = chunk[min(unitSize, len(chunk)):] {
		tags = append(tags, u.tagOf(chunk[:min(unitSize, len(chunk))]))
	}
	return tags
}

var unitBuffers = sync.Pool{New: func() any { return new([unitSize]byte) }}

// eachUnit reads size bytes at an offset, and passes them to visit in units until that returns false.
func eachUnit(f io.ReaderAt, off, size int64, visit func(i int, unit []byte) bool) (complete bool, err error) {
	buf := unitBuffers.Get().(*[unitSize]byte)
	defer unitBuffers.Put(buf)
	for at := int64(0); at < size; at += unitSize {
		unit := buf[:min(unitSize, size-at)]
		if err := fsx.ReadFull(f, unit, off+at); err != nil || !visit(int(at/unitSize), unit) {
			return false, err
		}
	}
	return true, nil
}

// verify returns the tags of a chunk in a file. Unless they are known, it hashes the chunk, or waits for a goroutine that
// is doing so. The result is nil if the file does not have the chunk intact.
func (u *Units) verify(f io.ReaderAt, ref Ref, id record.ID) (tags []tag) {
	if tags = u.known(id); tags != nil {
		return tags
	}
	u.mu.Lock()
	done, busy := u.reading[id]
	if !busy {
		done = make(chan struct{})
		u.reading[id] = done
	}
	u.mu.Unlock()
	if busy {
		<-done
		return u.known(id)
	}
	defer func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.reading, id)
		close(done)
	}()
	sum := sha256.New()
	complete, _ := eachUnit(f, ref.off, ref.Size(), func(_ int, unit []byte) bool { // the read of the whole chunk reports errors
		sum.Write(unit)
		tags = append(tags, u.tagOf(unit))
		return true
	})
	if !complete || record.ID(sum.Sum(nil)) != id {
		return nil
	}
	u.keep(id, tags)
	return tags
}
