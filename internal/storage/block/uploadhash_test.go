package block

import (
	"crypto/sha256"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/storage/fsx"
)

// The ids of an upload do not depend on which pieces were hashed in the background.
func TestUploadIDsWithHashingWorkers(t *testing.T) {
	const chunk = 3*hashBehindFrom + 17
	source := rand.NewChaCha8([32]byte{})
	rng := rand.New(source)
	for _, size := range []int{1, chunk - 1, chunk, chunk + 1, 2 * chunk, 3*chunk + hashBehindFrom} {
		for _, longest := range []int{1000, 2 * hashBehindFrom, 3 * chunk} {
			value := make([]byte, size)
			_, _ = source.Read(value)
			want := List{Whole: sha256.Sum256(value), Size: uint64(size), Chunk: chunk}
			for part := range slices.Chunk(value, chunk) {
				want.Chunks = append(want.Chunks, sha256.Sum256(part))
			}
			s := openOn(t, fsx.NewMem())
			s.ShareUnits(NewUnits(source))
			u, err := s.NewUpload("main", chunk)
			must(t, err)
			for len(value) > 0 {
				n, err := u.Write(value[:min(len(value), 1+rng.IntN(longest))])
				must(t, err)
				clear(value[:n]) // a caller may reuse its buffer
				value = value[n:]
			}
			up, err := u.Finish()
			must(t, err)
			if up.Whole != want.Whole || up.List != sha256.Sum256(AppendList(nil, want)) {
				t.Errorf("%d bytes in pieces of up to %d have wrong ids: %+v", size, longest, up)
			}
		}
	}
}
