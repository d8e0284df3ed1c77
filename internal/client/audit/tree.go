package audit

import (
	"fmt"
	"maps"

	"connectrpc.com/connect"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/wire/tlog"
)

// tree reads the log under a checkpoint from its files of C2SP tlog-tiles, and returns nothing that
// does not lead to the signed root: the partial tiles give that root together, a full tile gives a
// hash in the tile above it, an entry one in a tile of level 0.
type tree struct {
	merkle.HashReader
	head  proof.Checkpoint
	fetch func(path string) ([]byte, error)
	tiles map[merkle.TileID][]merkle.Hash // verified; nil until the partial ones are

	anonymous bool // fetch sends no token, so a 403 is not about one

	bundle [][]byte // the entries that were read last, verified
	index  uint64   // of that bundle
}

func newTree(head proof.Checkpoint, fetch func(path string) ([]byte, error)) *tree {
	t := &tree{head: head, fetch: fetch}
	t.HashReader = merkle.TileHashReader(head.Size, func(id merkle.TileID, _ int) ([]merkle.Hash, error) { return t.tile(id) })
	return t
}

// newPublicTree is newTree for a log that is read without a token.
func newPublicTree(head proof.Checkpoint, fetch func(path string) ([]byte, error)) *tree {
	t := newTree(head, fetch)
	t.anonymous = true
	return t
}

// file reads a tile or a bundle, and says which width it has: a log may drop a partial one when it
// has the full one.
func (t *tree) file(path func(width int) string, width int) ([]byte, int, error) {
	b, err := t.fetch(path(width))
	// An object store answers 403 for a missing file to a reader who may not list the bucket. That is a reason to try the
	// full one, but it does not show that the file is missing.
	code := connect.CodeOf(err)
	if mayBeDropped := code == connect.CodeNotFound || t.anonymous && code == connect.CodePermissionDenied; mayBeDropped && width < merkle.TileWidth {
		if full, other := t.fetch(path(merkle.TileWidth)); !lacks(other) {
			b, width, err = full, merkle.TileWidth, other
		}
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", path(width), err)
	}
	return b, width, nil
}

// unverified reads the first hashes of a tile.
func (t *tree) unverified(id merkle.TileID, width int) ([]merkle.Hash, error) {
	b, has, err := t.file(id.PartialPath, width)
	if err != nil {
		return nil, err
	}
	hashes, err := merkle.ParseTileBytes(b, has)
	if err != nil {
		return nil, found(Altered, "%s: %v", id.PartialPath(has), err)
	}
	return hashes[:width], nil
}

// edge reads the partial tiles, once. Each of their hashes goes into the root.
func (t *tree) edge() error {
	if t.tiles != nil {
		return nil
	}
	tiles := map[merkle.TileID][]merkle.Hash{}
	root, err := merkle.RootFrom(t.head.Size, merkle.TileHashReader(t.head.Size, func(id merkle.TileID, width int) (_ []merkle.Hash, err error) {
		tiles[id], err = t.unverified(id, width)
		return tiles[id], err
	}))
	if err != nil {
		return err
	}
	if root != t.head.Root {
		return found(Altered, "the tiles of %d records give the root %v, signed is %v", t.head.Size, root, t.head.Root)
	}
	t.tiles = tiles
	return nil
}

// tile returns one that the tree has.
func (t *tree) tile(id merkle.TileID) ([]merkle.Hash, error) {
	if err := t.edge(); err != nil || t.tiles[id] != nil {
		return t.tiles[id], err
	}
	above, err := t.tile(merkle.TileID{Level: id.Level + 1, Index: id.Index / merkle.TileWidth})
	if err != nil {
		return nil, err
	}
	hashes, err := t.unverified(id, merkle.TileWidth)
	if err != nil {
		return nil, err
	}
	if got, want := merkle.RootOf(hashes), above[id.Index%merkle.TileWidth]; got != want {
		return nil, found(Altered, "%s has the root %v, signed is %v", id.Path(), got, want)
	}
	t.tiles[id] = hashes
	return hashes, nil
}

// entry returns one that the tree has. Its proof takes no request then, until forget passes it.
func (t *tree) entry(seq uint64) ([]byte, error) {
	if index := seq / merkle.TileWidth; t.bundle == nil || t.index != index {
		leaves, err := t.tile(merkle.TileID{Index: index})
		if err != nil {
			return nil, err
		}
		b, width, err := t.file(func(width int) string { return merkle.EntriesPath(index, width) }, len(leaves))
		if err != nil {
			return nil, err
		}
		entries, err := tlog.Entries(b)
		if err != nil || len(entries) != width {
			return nil, found(Altered, "%s: its %d bytes are not %d entries", merkle.EntriesPath(index, width), len(b), width)
		}
		for i, want := range leaves {
			if got := merkle.LeafHash(entries[i]); got != want {
				return nil, found(Altered, "record %d comes with the leaf hash %v, signed is %v: %.1000q", index*merkle.TileWidth+uint64(i), got, want, entries[i])
			}
		}
		t.bundle, t.index = entries, index
	}
	return t.bundle[seq%merkle.TileWidth], nil
}

// forget lets the full tiles go that are not above an entry.
func (t *tree) forget(seq uint64) {
	maps.DeleteFunc(t.tiles, func(id merkle.TileID, hashes []merkle.Hash) bool {
		return len(hashes) == merkle.TileWidth && id.Index != seq>>(merkle.TileHeight*(uint(id.Level)+1))
	})
}

// forgetBefore is forget for a reader that is ahead of seq: it also keeps the tiles of later entries.
func (t *tree) forgetBefore(seq uint64) {
	maps.DeleteFunc(t.tiles, func(id merkle.TileID, _ []merkle.Hash) bool {
		return id.Index < seq>>(merkle.TileHeight*(uint(id.Level)+1))
	})
}
