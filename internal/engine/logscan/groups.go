package logscan

import (
	"bytes"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/journal"
	"graven/internal/storage/wal"
)

// Group is one group of a source: its lines were held against each other and are
// in the tree of the source's checkpoint.
type Group struct {
	First  uint64 // seq of its first record
	Lines  []byte // each with its newline
	Ends   []int  // behind each line's newline, in lines
	Leaves []merkle.Hash
	Blocks []record.Block // of its block records, in order
	State  merkle.Hash    // root that its commit line states
	After  Position
	// Decided is the group as a cluster's leader made it; nil in a sync.
	Decided *wal.Group
}

func (g *Group) SawLeaf(h merkle.Hash) { g.Leaves = append(g.Leaves, h) }

// Line is record i of the group, without its newline.
func (g *Group) Line(i int) []byte {
	from := 0
	if i > 0 {
		from = g.Ends[i-1]
	}
	return g.Lines[from : g.Ends[i]-1]
}

// Groups cuts lines into groups, held against those before them. They share the lines' memory.
func (s *Scanner) Groups(lines []byte) (groups []*Group, err error) {
	for len(lines) > 0 {
		g, end := &Group{First: s.Next}, 0
		s.Leaf = g.SawLeaf
		for end == 0 || s.Size != s.Next {
			line, _, whole := bytes.Cut(lines[end:], []byte{'\n'})
			if !whole {
				return nil, fmt.Errorf("%w: the group that starts at record %d is incomplete", base.ErrDamaged, g.First)
			}
			if err := s.Line(s.Next, line, journal.Pos{}); err != nil {
				return nil, err
			}
			end += len(line) + 1
			g.Ends = append(g.Ends, end)
		}
		g.Lines, lines = lines[:end], lines[end:]
		g.Blocks, s.Blocks = s.Blocks, nil
		g.State, g.After = s.State, s.Position()
		groups = append(groups, g)
	}
	return groups, nil
}
