package interop

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"testing"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

// checkpoint fetches the newest one and opens it with the key of the log alone.
func checkpoint(t *testing.T, s *serving) tlog.Tree {
	t.Helper()
	signed, err := s.get("checkpoint")
	if err != nil {
		t.Fatal(err)
	}
	verifier, err := note.NewVerifier(s.vkeys[0])
	if err != nil {
		t.Fatal(err)
	}
	n, err := note.Open(signed, note.VerifierList(verifier))
	if err != nil {
		t.Fatal(err)
	}
	c, err := torchwood.ParseCheckpoint(n.Text)
	if err != nil || c.Origin != s.origin {
		t.Fatalf("%+v, wanted the origin %s: %v", c, s.origin, err)
	}
	return c.Tree
}

// tiles reads the tiles of a log. It implements [tlog.TileReader].
type tiles struct {
	s     *serving
	saved map[tlog.Tile][]byte
}

// Height implements [tlog.TileReader].
func (*tiles) Height() int { return 8 }

// ReadTiles implements [tlog.TileReader].
func (r *tiles) ReadTiles(wanted []tlog.Tile) ([][]byte, error) {
	data := make([][]byte, len(wanted))
	for i, tile := range wanted {
		var err error
		if data[i] = r.saved[tile]; data[i] != nil {
			continue
		}
		if data[i], err = r.s.get(tilePath(tile)); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// SaveTiles implements [tlog.TileReader]. It is called with tiles that were verified.
func (r *tiles) SaveTiles(list []tlog.Tile, data [][]byte) {
	for i, tile := range list {
		r.saved[tile] = data[i]
	}
}

// tilePath is a path as C2SP has it: that of the Go checksum database without the height.
func tilePath(tile tlog.Tile) string {
	return strings.Replace(strings.Replace(tile.Path(), "tile/8/", "tile/", 1), "tile/data/", "tile/entries/", 1)
}

// TestTlog has the Go checksum database's own code verify the log: the root from the tiles,
// proofs of records, growth, and that the entries are what the leaves say.
func TestTlog(t *testing.T) {
	tree := checkpoint(t, shared)
	if tree.N < transactions {
		t.Fatalf("the log has %d records, wanted %d or more", tree.N, transactions)
	}
	reader := &tiles{shared, map[tlog.Tile][]byte{}}
	hashes := tlog.TileHashReader(tree, reader)
	if root, err := tlog.TreeHash(tree.N, hashes); err != nil || root != tree.Hash {
		t.Fatalf("the root of %d records is %v, wanted %v: %v", tree.N, root, tree.Hash, err)
	}

	kinds := map[string]int{}
	leaves := make([]tlog.Hash, 0, tree.N)
	for from := int64(0); from < tree.N; from += 256 {
		width := min(256, tree.N-from)
		bundle, err := shared.get(tilePath(tlog.Tile{H: 8, L: -1, N: from / 256, W: int(width)}))
		if err != nil {
			t.Fatal(err)
		}
		indexes := make([]int64, width)
		for i := range indexes {
			indexes[i] = tlog.StoredHashIndex(0, from+int64(i))
		}
		wanted, err := hashes.ReadHashes(indexes)
		if err != nil {
			t.Fatal(err)
		}
		for i, leaf := range wanted {
			if len(bundle) < 2 || len(bundle) < 2+int(binary.BigEndian.Uint16(bundle)) {
				t.Fatalf("the bundle of record %d ends within it", from+int64(i))
			}
			end := 2 + int(binary.BigEndian.Uint16(bundle))
			entry := bundle[2:end]
			bundle = bundle[end:]
			if got := tlog.RecordHash(entry); got != leaf {
				t.Fatalf("record %d has the hash %v, its leaf is %v", from+int64(i), got, leaf)
			}
			for _, part := range []string{`"kind":"tx"`, `"kind":"commit"`, `"wide":`, `"chunks":`} {
				if bytes.Contains(entry, []byte(part)) {
					kinds[part]++
				}
			}
		}
		if len(bundle) > 0 {
			t.Fatalf("%d bytes stand behind the bundle of record %d", len(bundle), from)
		}
		leaves = append(leaves, wanted...)
	}
	if kinds[`"kind":"tx"`] < transactions || kinds[`"wide":`] < transactions/wideEvery {
		t.Errorf("not the log that was written: %v", kinds)
	}

	some := []int64{0, 1, 255, 256, 65535, 65536, tree.N - 1}
	for range 1000 {
		some = append(some, rand.Int64N(tree.N))
	}
	for _, i := range some {
		p, err := tlog.ProveRecord(tree.N, i, hashes)
		if err != nil {
			t.Fatal(err)
		}
		if err := tlog.CheckRecord(p, tree.N, tree.Hash, i, leaves[i]); err != nil {
			t.Errorf("record %d: %v", i, err)
		}
	}
	for _, size := range []int64{1, 256, 65536, 65537, tree.N - 1} {
		root, err := tlog.TreeHash(size, hashes)
		if err != nil {
			t.Fatal(err)
		}
		p, err := tlog.ProveTree(tree.N, size, hashes)
		if err != nil {
			t.Fatal(err)
		}
		if err := tlog.CheckTree(p, tree.N, tree.Hash, size, root); err != nil {
			t.Errorf("from %d records on: %v", size, err)
		}
	}
	t.Logf("%d records, %d tiles, %d proofs; %v", tree.N, len(reader.saved), len(some), kinds)
}
