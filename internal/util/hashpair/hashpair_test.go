package hashpair

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"hash"
	"math/rand/v2"
	"testing"

	"graven/internal/testkit/tally"
)

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// compare gives two hashes different starts, writes the pieces to both, and compares them with plain hashes.
func compare(t *testing.T, newA, newB func() hash.Hash, startA, startB []byte, pieces ...[]byte) {
	t.Helper()
	a, b, plainA, plainB := newA(), newB(), newA(), newB()
	a.Write(startA)
	plainA.Write(startA)
	b.Write(startB)
	plainB.Write(startB)
	for i, p := range pieces {
		Write(a, b, p)
		plainA.Write(p)
		plainB.Write(p)
		if !bytes.Equal(a.Sum(nil), plainA.Sum(nil)) || !bytes.Equal(b.Sum(nil), plainB.Sum(nil)) {
			t.Fatalf("starts of %d and %d bytes: the sums differ after piece %d, of %d bytes", len(startA), len(startB), i, len(p))
		}
	}
}

// noteMissingAssembly counts a skip if the test reaches only the portable code.
func noteMissingAssembly(t *testing.T) {
	if !accelerated {
		tally.SkipCheck(t, "the SHA-256 assembly needs amd64 with the SHA extensions, without purego or FIPS 140 mode")
	}
}

func TestEveryAlignment(t *testing.T) {
	noteMissingAssembly(t)
	data := randomBytes(2 * minSize)
	for i := range sha256.BlockSize + 1 {
		for j := range sha256.BlockSize + 1 {
			compare(t, sha256.New, sha256.New, data[:i], data[1:1+j], data[j:][:minSize+i], data[i:][:minSize+7*j])
		}
	}
}

func TestSeededPieces(t *testing.T) {
	noteMissingAssembly(t)
	data, random := randomBytes(4*maxStep), rand.New(rand.NewPCG(1, 2))
	piece := func() []byte {
		n := random.IntN(3 * maxStep >> random.IntN(12))
		return data[random.IntN(len(data)-n):][:n]
	}
	for range 500 {
		compare(t, sha256.New, sha256.New, piece(), piece(), piece(), piece(), piece(), piece())
	}
}

func TestOtherHashes(t *testing.T) {
	type opaque struct{ hash.Hash }
	data := randomBytes(2 * minSize)
	for _, other := range []func() hash.Hash{sha256.New224, md5.New, func() hash.Hash { return opaque{sha256.New()} }} {
		compare(t, sha256.New, other, data[:5], data[:9], data)
		compare(t, other, sha256.New, data[:5], data[:9], data)
	}
}

// The loader must know the form that this release of Go marshals, or everything would silently be slower.
func TestStateIsLoaded(t *testing.T) {
	h := sha256.New()
	h.Write([]byte("abc"))
	var s state
	if !s.load(h) || s.length != 3 || s.words[0] != 0x6a09e667 || s.words[7] != 0x5be0cd19 {
		t.Fatalf("state = %x, expected the initial words of FIPS 180-4 and length 3", s)
	}
}

func BenchmarkWrite(b *testing.B) {
	data, x, y := randomBytes(maxStep), sha256.New(), sha256.New()
	y.Write(data[:17])
	for name, write := range map[string]func(){
		"paired":  func() { Write(x, y, data) },
		"in turn": func() { x.Write(data); y.Write(data) },
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				write()
			}
		})
	}
}
