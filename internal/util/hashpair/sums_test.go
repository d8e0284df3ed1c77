package hashpair

import (
	"crypto/sha256"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSumsEqualThoseOfTheStandardLibrary(t *testing.T) {
	noteMissingAssembly(t)
	data, random := randomBytes(2000), rand.New(rand.NewPCG(1, 2))
	for length := range maxShort + 70 {
		for _, prefix := range [][]byte{nil, {0}, {1, 2, 3}} {
			messages := make([][]byte, 1+random.IntN(40))
			for i := range messages {
				messages[i] = data[random.IntN(1000):][:length+i/2%4*random.IntN(70)]
			}
			sums := make([][sha256.Size]byte, len(messages))
			Sums(sums, prefix, func(i int) []byte { return messages[i] })
			for i, m := range messages {
				if want := sha256.Sum256(slices.Concat(prefix, m)); sums[i] != want {
					t.Fatalf("message %d, of %d bytes after %d: got %x, want %x", i, len(m), len(prefix), sums[i], want)
				}
			}
		}
	}
}

func BenchmarkSums(b *testing.B) {
	data, sums := randomBytes(1200), make([][sha256.Size]byte, 1000)
	b.Run("together", func(b *testing.B) {
		for b.Loop() {
			Sums(sums, nil, func(i int) []byte { return data[i:][:65] })
		}
	})
	b.Run("alone", func(b *testing.B) {
		for b.Loop() {
			for i := range sums {
				sums[i] = sha256.Sum256(data[i:][:65])
			}
		}
	})
}
