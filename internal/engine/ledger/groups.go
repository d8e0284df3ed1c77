package ledger

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"iter"

	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// Group is the records that became durable together.
type Group struct {
	First uint64    // the number of its first record
	Lines [][]byte  // its records before the commit line, without line feeds
	ID    record.ID // the SHA-256 of those lines with their line feeds
}

// End returns the number of the record after the group's commit line.
func (g *Group) End() uint64 { return g.First + uint64(len(g.Lines)) + 1 }

// linesAtOnce bounds one read of the log.
const linesAtOnce = 256

// Groups yields the groups of the records [from, to), which must begin and end at the boundary of a group. It checks only
// the commit line against the tree, and the other lines against the hash in it. That is much faster than [View.Record].
func (w *View) Groups(from, to uint64) iter.Seq2[*Group, error] {
	return func(yield func(*Group, error) bool) {
		if to > w.head.Size || from > to {
			yield(nil, fmt.Errorf("records %d to %d: %w: the vault has %d records", from, to, base.ErrFuture, w.head.Size))
			return
		}
		g, hash := &Group{First: from}, sha256.New()
		for seq := from; seq < to; {
			lines, err := w.ledger.Journal.Lines(seq, min(to, seq+linesAtOnce))
			if err != nil {
				yield(nil, w.ledger.Damaged(err))
				return
			}
			for _, line := range lines {
				if seq++; !bytes.HasPrefix(line, commitFrame) {
					hash.Write(line)
					hash.Write(lineFeed)
					g.Lines = append(g.Lines, line)
					continue
				}
				hash.Sum(g.ID[:0])
				if w.checkLeaf(seq-1, line) != nil || !bytes.Contains(line, []byte(`,"lines":"`+g.ID.String()+`"`)) {
					yield(nil, w.brokenGroup(g.First, seq))
					return
				}
				if !yield(g, nil) {
					return
				}
				g = &Group{First: seq}
				hash.Reset()
			}
		}
		if g.First != to {
			yield(nil, w.brokenGroup(g.First, to))
		}
	}
}

var commitFrame, lineFeed = []byte(`{"v":1,"kind":"commit",`), []byte{'\n'}

// brokenGroup explains why some records are not one group.
func (w *View) brokenGroup(from, to uint64) error {
	for seq := from; seq < to; seq++ {
		if _, err := w.Record(seq); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the records %d to %d are not a whole group", base.ErrInvalid, from, to-1)
}
