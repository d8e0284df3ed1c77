package snapshot

import (
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// Border is a vault between two groups. Nothing in it changes.
type Border struct {
	View *ledger.View
	Mark block.Mark // what had entered the blocks; later artifacts go to new ones
	Runs uint64     // index runs that had ended
	From uint64     // the first record after those
}

// BorderOf returns the present border. tip is that of the ledger's newest view, and no group may be filed meanwhile.
func BorderOf(l *ledger.Ledger, tip *ledger.Tip) Border {
	return Border{View: l.View(), Mark: l.Blocks.Mark(), Runs: tip.Run.Number, From: tip.Run.From}
}

// Describe returns the manifest of a snapshot at a border, and the text of its pinned-blocks.txt. coming are the
// records of the numbered blocks that the block store does not know as sealed yet. They are the last of their classes.
func Describe(l *ledger.Ledger, at Border, number uint64, coming []record.Block) (*vaultdir.SnapshotManifest, []byte, error) {
	pins, err := l.Blocks.Pins(before(at.Mark, coming))
	if err != nil {
		return nil, nil, l.Damaged(err)
	}
	for _, b := range coming {
		pins = append(pins, block.Pin{Name: block.SealedFile(b.ID), ID: b.ID, Size: b.Size})
	}
	w := at.View
	m := &vaultdir.SnapshotManifest{
		Vault: l.Genesis.Vault, Number: number, Position: w.Head().Size - 1, Time: w.CommitTime(), Height: w.Height() - 1,
		Root: w.Head().Root, State: w.State().Root(), Blocks: uint64(len(pins)), Mark: at.Mark,
		Format: l.Index.Version(), Runs: at.Runs, Records: at.From,
	}
	ids := map[string]record.ID{}
	for _, p := range pins {
		ids[p.Name] = p.ID
		m.Bytes += p.Size
	}
	list := SumLines(ids)
	m.List = record.IDOf(list)
	return m, list, nil
}

// before returns a mark that ends before some numbered blocks.
func before(m block.Mark, blocks []record.Block) block.Mark {
	m.Classes = slices.Clone(m.Classes)
	for _, b := range blocks {
		i := slices.IndexFunc(m.Classes, func(c block.ClassMark) bool { return c.Class == b.Class && c.Number >= *b.Number })
		if i >= 0 && *b.Number == 0 {
			m.Classes = slices.Delete(m.Classes, i, i+1)
		} else if i >= 0 {
			m.Classes[i] = block.ClassMark{Class: b.Class, Number: *b.Number - 1}
		}
	}
	return m
}
