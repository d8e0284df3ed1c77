package index

import (
	"crypto/sha256"
	"encoding/binary"
	"testing"

	"graven/internal/storage/fsx"
)

func hashedKey(n uint64) []byte {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, n))
	return append([]byte{'k'}, sum[:]...)
}

const benchRun = 16384

// BenchmarkRun adds and seals runs of random keys.
func BenchmarkRun(b *testing.B) {
	x := mustOpen(b, fsx.NewMem(), Options{})
	must(b, x.Begin(0))
	keys, artifacts := make([][]byte, benchRun), make([]Place, benchRun)
	for i := range keys {
		keys[i] = hashedKey(uint64(i))
		artifacts[i] = Place{ID: sha256.Sum256(keys[i]), Class: "main", Offset: int64(i) * 300, Size: 256}
	}
	for n := uint64(0); b.Loop(); n++ {
		for i, key := range keys {
			if err := x.Add(key, Version{Seq: 2*n + 1, N: 1, Live: true, Size: 256, Value: artifacts[i].ID}); err != nil {
				b.Fatal(err)
			}
		}
		_, err := x.Seal(Run{Number: n, From: 2 * n, To: 2*n + 2, Txs: n + 1, Versions: (n + 1) * benchRun, Artifacts: artifacts})
		must(b, err)
	}
}

// BenchmarkAddAndScan alternates between adding a key and scanning, as a series of SQL statements does.
func BenchmarkAddAndScan(b *testing.B) {
	for name, end := range map[string]func([]byte) []byte{"short": after, "open": func([]byte) []byte { return nil }} {
		b.Run(name, func(b *testing.B) {
			var x *Index
			for n := uint64(0); b.Loop(); n++ {
				if n%benchRun == 0 {
					x = New()
				}
				key := hashedKey(n)
				if err := x.Add(key, Version{Seq: n + 1, N: 1}); err != nil {
					b.Fatal(err)
				}
				if err := x.Scan(key, end(key), n+1, false, func(Item) bool { return false }); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
