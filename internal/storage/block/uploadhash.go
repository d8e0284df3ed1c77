package block

import (
	"crypto/sha256"
	"hash"

	"graven/internal/format/record"
	"graven/internal/util/hashpair"
)

// hashBehindFrom is the number of bytes from which hashing is worth a goroutine.
const hashBehindFrom = 128 << 10

// valueHasher computes the ids of a value and of its chunks, while its owner reads the next bytes into the chunk's
// buffer. Its methods are for one goroutine, which must call wait at the end.
type valueHasher struct {
	job   background
	whole hash.Hash
	chunk hash.Hash // nil during the first chunk, whose id is that of the value so far
	taken int       // bytes of the chunk that are hashed, or being hashed
}

// follow hashes what a chunk has gained, unless earlier bytes are still being hashed. The bytes must not change
// until endChunk.
func (h *valueHasher) follow(chunk []byte) {
	if h.job.busy() {
		return
	}
	h.wait()
	added := chunk[h.taken:]
	h.taken = len(chunk)
	if len(added) < hashBehindFrom {
		h.write(added)
		return
	}
	_ = h.job.start(func() error { // hashing cannot fail
		h.write(added)
		return nil
	})
}

func (h *valueHasher) write(p []byte) {
	if h.chunk == nil {
		h.whole.Write(p)
	} else {
		hashpair.Write(h.whole, h.chunk, p)
	}
}

// endChunk returns the id of a complete chunk, and begins the next.
func (h *valueHasher) endChunk(chunk []byte) record.ID {
	h.wait()
	h.write(chunk[h.taken:])
	sum := h.chunk
	if sum == nil {
		sum = h.whole
	}
	h.chunk, h.taken = sha256.New(), 0
	return record.ID(sum.Sum(nil))
}

func (h *valueHasher) wait() { _ = h.job.wait() }
