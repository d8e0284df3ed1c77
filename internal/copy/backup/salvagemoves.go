package backup

// The log does not say which value a move has put into which copy. That follows from the disposal's fact, which is a
// value itself. So a salvage reads the log twice if it has moves: first to find those facts.

import (
	"bytes"
	"slices"
	"sort"

	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// move is a transaction that disposes of blocks, with the copies before it.
type move struct {
	ops    []record.Op
	copies []*record.Block
}

func copyOf(vault record.VaultID, rec *record.Block, e block.Entry) *wantedBlock {
	return &wantedBlock{Layout: block.SmallCopyLayout(vault, rec.Class, e.ID, e.Size, record.ID{}), rec: rec}
}

// chunkBlock adds the record of a chunk block.
func (c *contents) chunkBlock(g *record.Genesis, class *wantedClass, rec *record.Block) {
	if e, known := c.moved[rec.ID]; known {
		c.blocks, class.lists[e.ID] = append(c.blocks, copyOf(g.Vault, rec, e)), rec.ID
		return
	}
	class.admitted = append(class.admitted, rec)
	if block.IsSmallCopy(*rec) {
		c.copies = append(c.copies, rec)
	}
}

func (c *contents) noteMove(ops []record.Op) {
	if len(c.copies) > 0 && retain.Destroys(ops) {
		c.moves = append(c.moves, move{ops, c.copies})
		for _, class := range c.classes {
			class.admitted = slices.DeleteFunc(class.admitted, func(rec *record.Block) bool { return block.IsSmallCopy(*rec) })
		}
	}
	c.copies = nil
}

// heldIn is an artifact in a block.
type heldIn struct {
	block.Entry
	in *wantedBlock
}

// moveIndex has the blocks that moves refer to.
type moveIndex struct {
	numbered map[record.ID]*wantedBlock
	facts    map[record.ID][]heldIn // by their values
}

func (x moveIndex) add(b *wantedBlock) {
	if b.rec != nil && b.rec.Number != nil {
		x.numbered[b.rec.ID] = b
	}
	for _, e := range b.Entries {
		if places, wanted := x.facts[e.ID]; wanted {
			x.facts[e.ID] = append(places, heldIn{e, b})
		}
	}
}

// movedValues returns the value of each copy that a move has made.
func (s *salvager) movedValues(c *contents) (map[record.ID]block.Entry, error) {
	x := moveIndex{map[record.ID]*wantedBlock{}, map[record.ID][]heldIn{}}
	for _, m := range c.moves {
		for i := range m.ops {
			x.facts[m.ops[i].Value] = nil
		}
	}
	for _, b := range c.blocks {
		x.add(b)
	}
	moved := map[record.ID]block.Entry{}
	for _, m := range slices.Backward(c.moves) { // a later move may have taken the facts of an earlier one
		survivors, err := s.survivors(x, m)
		if err == nil && len(survivors) != len(m.copies) {
			survivors, err = s.askCopies(c, m)
		}
		if err != nil {
			return nil, err
		}
		for i, rec := range m.copies {
			moved[rec.ID] = survivors[i]
			x.add(copyOf(s.genesis.Vault, rec, survivors[i]))
		}
	}
	return moved, nil
}

// survivors returns what the intact facts of a move say.
func (s *salvager) survivors(x moveIndex, m move) (all []block.Entry, err error) {
	for i := range m.ops {
		id, _ := retain.ParseDisposeKey(string(m.ops[i].Key))
		from := x.numbered[id]
		if from == nil {
			continue
		}
		text, err := s.readHeld(x.facts[m.ops[i].Value])
		if err != nil {
			return nil, err
		}
		d, _ := retain.ParseDisposal(text) // a lost one moves nothing
		for _, e := range from.Entries {
			if d.Moves(e.ID) {
				all = append(all, e)
			}
		}
	}
	return all, nil
}

// readHeld returns an artifact from any fragment that has it intact, or nil.
func (s *salvager) readHeld(places []heldIn) ([]byte, error) {
	for _, p := range places {
		for _, f := range s.fragments[p.in.name()] {
			text, err := readFragment(s.r.ctx, f, p.Offset, p.Size)
			if err != nil || record.IDOf(text) == p.ID {
				return text, err
			}
		}
	}
	return nil, nil
}

// askCopies takes the values of a move whose fact is lost from the tables of its copies or their stubs. A copy that is
// lost too gets an id that no value has.
func (s *salvager) askCopies(c *contents, m move) (all []block.Entry, err error) {
	for _, rec := range m.copies {
		size := sort.Search(int(s.genesis.ValueLimit), func(n int) bool {
			return copyOf(s.genesis.Vault, rec, block.Entry{Size: int64(n)}).Size() >= rec.Size
		})
		e := block.Entry{ID: record.IDOf([]byte("lost " + rec.ID.String())), Size: int64(size)}
		tail := int64(len(copyOf(s.genesis.Vault, rec, e).Tail()))
		for _, f := range slices.Concat(s.fragments[SealedBlock(rec.ID)], s.fragments[block.StubFile(rec.ID)]) {
			text, err := readFragment(s.r.ctx, f, max(0, f.Offset+f.Size-tail), tail)
			if err != nil {
				return nil, err
			}
			digits, _, _ := bytes.Cut(bytes.TrimPrefix(text, []byte("toc 1\n")), []byte(" "))
			if id, invalid := record.ParseID("sha256:" + string(digits)); invalid == nil && c.class(rec.Class).first[id] != 0 {
				e.ID = id
			}
		}
		all = append(all, e)
	}
	return all, nil
}
