package ledger

import (
	"errors"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/storage/tilestore"
)

// TreeHashes reads the hashes of a view's tree. Tiles are derived data: one that is
// damaged is made again from the log, or, where nothing may be written, its
// hashes are computed from the log for this once.
type TreeHashes struct{ W *View }

// Hashes reads the hashes of the view's tree.
func (w *View) Hashes() merkle.HashReader { return TreeHashes{w} }

// NewestHashes reads the hashes of all records that the tiles have, which may be more than any view has yet.
func (l *Ledger) NewestHashes() merkle.HashReader {
	return TreeHashes{&View{ledger: l, tree: l.Tiles.Snapshot()}}
}

// ReadHashes implements [merkle.HashReader].
func (t TreeHashes) ReadHashes(ids []merkle.NodeID) ([]merkle.Hash, error) {
	hashes, err := t.W.tree.ReadHashes(ids)
	if err == nil {
		return hashes, nil
	}
	if err = t.W.ledger.MendTile(err); err == nil && hashes == nil {
		hashes, err = t.W.tree.ReadHashes(ids)
	}
	if !base.IsTileDamage(err) {
		return hashes, err
	}
	hashes = make([]merkle.Hash, len(ids))
	for i, id := range ids {
		leaves, err := t.W.ledger.Leaves(id.Index<<id.Level, (id.Index+1)<<id.Level)
		if err != nil {
			return nil, err
		}
		hashes[i] = merkle.RootOf(leaves)
	}
	return hashes, nil
}

// MendTile makes the tile again that an error says is damaged. It returns nil
// if it did, and the error if it is another or nothing may be written.
func (l *Ledger) MendTile(err error) error {
	var d *tilestore.DamageError
	if !errors.As(err, &d) || l.ReadOnly.Text != "" {
		return err
	}
	if err := l.Tiles.Rebuild(d.Tile, l.Leaves); err != nil {
		return err
	}
	l.Options.Logger.Warn("a damaged tile was rebuilt from the log", "vault", l.Name, "tile", d.Tile.Path(), "damage", d)
	l.owner.Repaired(base.RemadeFile(d.Tile.Path(), d.Error()))
	return nil
}

// MendTiles makes the tiles again that an open would stumble on the next time: those
// that are missing left of where it began, and those that kept it from there.
func (l *Ledger) MendTiles(w *View) error {
	for {
		id, missing := l.Tiles.Missing()
		if !missing {
			break
		}
		if err := l.Tiles.Rebuild(id, l.Leaves); err != nil {
			return err
		}
		l.Made(id.Path(), "the file was missing")
	}
	if l.Startup.stumbled == 0 {
		return nil
	}
	for _, id := range tilestore.ResumeTiles(l.Startup.stumbled) {
		_, damage := w.tree.Tile(id, merkle.TileWidth)
		if damage == nil {
			continue
		}
		if !base.IsTileDamage(damage) {
			return damage
		}
		if err := l.Tiles.Rebuild(id, l.Leaves); err != nil {
			return err
		}
		l.Made(id.Path(), damage.Error())
	}
	return nil
}

// Leaves hashes the lines of the records [from, to).
func (l *Ledger) Leaves(from, to uint64) ([]merkle.Hash, error) {
	hashes := make([]merkle.Hash, 0, to-from)
	const stretch = 1024
	for ; from < to; from += stretch {
		lines, err := l.Journal.Lines(from, min(to, from+stretch))
		if err != nil {
			return nil, err
		}
		for _, line := range lines {
			hashes = append(hashes, merkle.LeafHash(line))
		}
	}
	return hashes, nil
}

// RootAt is the root of the vault's tree at a size that it has reached.
func (l *Ledger) RootAt(size uint64) (merkle.Hash, error) {
	root, err := merkle.RootFrom(size, l.View().Hashes())
	return root, l.Damaged(err)
}
