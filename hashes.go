package graven

import (
	"errors"

	"graven/internal/tilestore"
	"graven/merkle"
)

// treeHashes reads the hashes of a view's tree. Tiles are derived data: one that is
// damaged is made again from the log, or, where nothing may be written, its
// hashes are computed from the log for this once.
type treeHashes struct{ w *View }

// hashes reads the hashes of the view's tree.
func (w *View) hashes() merkle.HashReader { return treeHashes{w} }

// newestHashes reads the hashes of all records that the tiles have, which may be more than any view has yet.
func (l *Ledger) newestHashes() merkle.HashReader {
	return treeHashes{&View{ledger: l, tree: l.tiles.Snapshot()}}
}

// ReadHashes implements [merkle.HashReader].
func (t treeHashes) ReadHashes(ids []merkle.NodeID) ([]merkle.Hash, error) {
	hashes, err := t.w.tree.ReadHashes(ids)
	if err = t.w.ledger.mendTile(err); err == nil && hashes == nil {
		hashes, err = t.w.tree.ReadHashes(ids)
	}
	if !isTileDamage(err) {
		return hashes, err
	}
	hashes = make([]merkle.Hash, len(ids))
	for i, id := range ids {
		leaves, err := t.w.ledger.leaves(id.Index<<id.Level, (id.Index+1)<<id.Level)
		if err != nil {
			return nil, err
		}
		hashes[i] = merkle.RootOf(leaves)
	}
	return hashes, nil
}

func isTileDamage(err error) bool {
	var d *tilestore.DamageError
	return errors.As(err, &d)
}

// mendTile makes the tile again that an error says is damaged. It returns nil
// if it did, and the error if it is another or nothing may be written.
func (l *Ledger) mendTile(err error) error {
	var d *tilestore.DamageError
	if !errors.As(err, &d) || l.readOnly != "" {
		return err
	}
	if err := l.tiles.Rebuild(d.Tile, l.leaves); err != nil {
		return err
	}
	l.opts.Logger.Warn("a damaged tile was rebuilt from the log", "vault", l.name, "tile", d.Tile.Path(), "damage", d)
	l.owner.Repaired(remadeFile(d.Tile.Path(), d.Error()))
	return nil
}

// mendTiles makes the tiles again that an open would stumble on the next time: those
// that are missing left of where it began, and those that kept it from there.
func (l *Ledger) mendTiles(w *View) error {
	for {
		id, missing := l.tiles.Missing()
		if !missing {
			break
		}
		if err := l.tiles.Rebuild(id, l.leaves); err != nil {
			return err
		}
		l.made(id.Path(), "the file was missing")
	}
	if l.startup.stumbled == 0 {
		return nil
	}
	for _, id := range tilestore.ResumeTiles(l.startup.stumbled) {
		_, damage := w.tree.Tile(id, merkle.TileWidth)
		if damage == nil {
			continue
		}
		if !isTileDamage(damage) {
			return damage
		}
		if err := l.tiles.Rebuild(id, l.leaves); err != nil {
			return err
		}
		l.made(id.Path(), damage.Error())
	}
	return nil
}

// leaves hashes the lines of the records [from, to).
func (l *Ledger) leaves(from, to uint64) ([]merkle.Hash, error) {
	hashes := make([]merkle.Hash, 0, to-from)
	const stretch = 1024
	for ; from < to; from += stretch {
		lines, err := l.journal.Lines(from, min(to, from+stretch))
		if err != nil {
			return nil, err
		}
		for _, line := range lines {
			hashes = append(hashes, merkle.LeafHash(line))
		}
	}
	return hashes, nil
}
