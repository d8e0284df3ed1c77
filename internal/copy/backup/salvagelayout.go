package backup

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// wantedBlock is what the log says of a block.
type wantedBlock struct {
	block.Layout
	rec *record.Block // nil for an open block
	op  *record.Op    // nil unless it is the chunk block of this op's value
}

// name returns the name that leads to all fragments of the block.
func (b *wantedBlock) name() string {
	if b.Header.Chunks {
		return SealedBlock(b.rec.ID)
	}
	return OpenBlockName(b.Header.Class, b.Header.Number)
}

// wantedClass is what the log says of a class.
type wantedClass struct {
	first    map[record.ID]uint64 // the record that first mentions each artifact
	list     []block.Entry        // in that order, without offsets
	sealed   map[uint64]*record.Block
	lists    map[record.ID]record.ID // the newest chunk block that ends with each list or small copy
	admitted []*record.Block         // chunk blocks whose ops have not come yet
}

// contents is what the log says of all blocks.
type contents struct {
	classes  map[string]*wantedClass
	blocks   []*wantedBlock
	disposed map[record.ID]uint64 // by which record
	stay     staying

	moves  []move
	copies []*record.Block           // the small copies since the last transaction
	moved  map[record.ID]block.Entry // the value of each copy that a move made; nil until they are known
}

func (c *contents) class(name string) *wantedClass {
	if c.classes[name] == nil {
		c.classes[name] = &wantedClass{first: map[record.ID]uint64{}, sealed: map[uint64]*record.Block{}, lists: map[record.ID]record.ID{}}
	}
	return c.classes[name]
}

func (c *contents) mention(seq uint64, m logscan.Mention) {
	class := c.class(m.Class)
	if _, again := class.first[m.ID]; !again {
		class.first[m.ID], class.list = seq, append(class.list, block.Entry{ID: m.ID, Size: m.Size})
	}
}

func (c *contents) transaction(g *record.Genesis, seq uint64, tx *record.Tx, ops []record.Op) {
	for m := range logscan.ValueMentions(g, tx, ops) {
		c.mention(seq, m)
	}
	c.stay.add(ops)
	c.noteMove(ops)
	class := c.class(cmp.Or(tx.Class, g.Class))
	for _, op := range ops {
		if id, is := retain.ParseDisposeKey(string(op.Key)); is && retain.IsFact(&op) {
			c.disposed[id] = seq
		}
		if op.Chunks != nil {
			c.chunked(g, class, &op)
		}
	}
	for _, op := range ops { // the copies of small values are admitted last
		if op.HasValue() && op.Chunks == nil && len(class.admitted) > 0 && c.needsCopy(class, op.Value) {
			c.admit(class, op.Value, nil, func(rec *record.Block) block.Layout {
				return block.SmallCopyLayout(g.Vault, rec.Class, op.Value, int64(op.Size), class.lists[op.Value])
			})
		}
	}
}

// chunked finds the block of a chunked value, unless the class has one that is not disposed of.
func (c *contents) chunked(g *record.Genesis, class *wantedClass, op *record.Op) {
	earlier, known := class.lists[*op.Chunks]
	if !known || c.disposed[earlier] != 0 {
		c.admit(class, *op.Chunks, &record.Op{Value: op.Value, Size: op.Size}, func(rec *record.Block) block.Layout {
			return block.ChunkLayout(g.Vault, *rec, op, g.ChunkSize, earlier)
		})
	}
}

// admit takes the first record of a chunk block that fits its layout. Those records precede their transaction, in the
// order of its ops.
func (c *contents) admit(class *wantedClass, last record.ID, op *record.Op, layout func(*record.Block) block.Layout) {
	for i, rec := range class.admitted {
		if l := layout(rec); l.Size() == rec.Size && uint64(len(l.Entries)) == rec.Count {
			c.blocks = append(c.blocks, &wantedBlock{l, rec, op})
			class.lists[last], class.admitted = rec.ID, slices.Delete(class.admitted, i, i+1)
			return
		}
	}
}

// needsCopy reports whether a small value's block is disposed of, and the class has no copy of it that is not.
func (c *contents) needsCopy(class *wantedClass, id record.ID) bool {
	if last, copied := class.lists[id]; copied {
		return c.disposed[last] != 0
	}
	at := uint64(slices.IndexFunc(class.list, func(e block.Entry) bool { return e.ID == id }))
	for number := uint64(0); class.sealed[number] != nil; number++ {
		rec := class.sealed[number]
		if at < rec.Count {
			return c.disposed[rec.ID] != 0
		}
		at -= rec.Count
	}
	return false
}

// contents reads the intact log. Without values, it finds only the blocks of the class log, and needs no op lines.
func (s *salvager) contents(values bool) (*contents, error) {
	c, err := s.readContents(values, nil)
	if err != nil || len(c.moves) == 0 {
		return c, err
	}
	moved, err := s.movedValues(c)
	if err != nil {
		return nil, err
	}
	return s.readContents(values, moved)
}

func (s *salvager) readContents(values bool, moved map[record.ID]block.Entry) (*contents, error) {
	c := &contents{moved: moved, classes: map[string]*wantedClass{}, disposed: map[record.ID]uint64{}, stay: staying{}}
	err := s.walk(s.intactSize(), func(_ []byte, rec *record.Record) error {
		for m := range logscan.Mentions(rec.Body) {
			c.mention(rec.Seq, m)
		}
		switch b := rec.Body.(type) {
		case *record.Block:
			if class := c.class(b.Class); b.Number != nil {
				class.sealed[*b.Number] = b
			} else {
				c.chunkBlock(s.genesis, class, b)
			}
		case *record.Tx:
			if values {
				ops, err := opsOf(b, s.opLines)
				c.transaction(s.genesis, rec.Seq, b, ops)
				return err
			}
		}
		return nil
	})
	for _, name := range slices.Sorted(maps.Keys(c.classes)) {
		if err == nil {
			err = s.divide(c, name)
		}
	}
	return c, err
}

func (s *salvager) opLines(id record.ID) ([]byte, error) {
	f, err := s.dir.Open(s.inLog[id].file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return block.ReadEntry(f, s.inLog[id].Entry), nil
}

// divide distributes the artifacts of a class over its numbered blocks.
func (s *salvager) divide(c *contents, class string) error {
	list := c.classes[class].list
	for number := uint64(0); len(list) > 0; number++ {
		b := &wantedBlock{Layout: block.Layout{Header: block.Header{Vault: s.genesis.Vault, Class: class, Number: number}}, rec: c.classes[class].sealed[number]}
		endsBefore, err := s.endOf(b)
		for ; err == nil && len(list) > 0 && (len(b.Entries) == 0 || !endsBefore(list[0].ID)); list = list[1:] {
			e := list[0]
			if e.Size == logscan.UnknownSize {
				err = s.findDocument(b, e.ID)
				e.Size = int64(len(s.documents[e.ID])) // if it is lost, the log is cut before its record
			}
			b.Add(e.ID, e.Size)
		}
		if err != nil {
			return err
		}
		if b.rec != nil && uint64(len(b.Entries)) != b.rec.Count {
			return fmt.Errorf("%w: block %d of class %s is sealed with %d artifacts, but the log mentions %d", base.ErrDamaged, number, class, b.rec.Count, len(b.Entries))
		}
		c.blocks = append(c.blocks, b)
	}
	return nil
}

// endOf returns a function that reports whether a block, as it is so far, ends before an artifact. The log does not
// say that of an open block, but the manifest or the first frame of the next block does.
func (s *salvager) endOf(b *wantedBlock) (func(record.ID) bool, error) {
	if b.rec != nil {
		return func(record.ID) bool { return uint64(len(b.Entries)) == b.rec.Count }, nil
	}
	if f, listed := s.listed.File(b.name()); listed && s.intactSize() <= s.listed.head.Size {
		return func(record.ID) bool { return b.End() == f.Size }, nil
	}
	next := wantedBlock{Layout: block.Layout{Header: b.Header}}
	next.Header.Number++
	begins := map[record.ID]bool{}
	for _, f := range s.fragments[next.name()] {
		text, err := readFragment(s.r.ctx, f, next.End(), vaultdir.MaxFrameHead)
		if err != nil {
			return nil, err
		}
		if id, _, _, err := block.ParseFrameHeader(text); err == nil {
			begins[id] = true
		}
	}
	return func(id record.ID) bool { return begins[id] }, nil
}

// findDocument looks for the document that is next in a block. Only its frame has its length.
func (s *salvager) findDocument(b *wantedBlock, id record.ID) error {
	at := b.End() + int64(len(id.String())) + 1
	for _, f := range s.fragments[b.name()] {
		if s.documents[id] != nil {
			break
		}
		text, err := readFragment(s.r.ctx, f, at, vaultdir.MaxFrameHead)
		digits, _, _ := bytes.Cut(text, []byte{'\n'})
		if size, invalid := strconv.ParseInt(string(digits), 10, 28); err == nil && invalid == nil {
			text, err = readFragment(s.r.ctx, f, at+int64(len(digits))+1, size)
		}
		if err != nil {
			return err
		}
		if record.IDOf(text) == id {
			s.documents[id] = text
		}
	}
	if s.documents[id] != nil || s.copies {
		return nil
	}
	s.copies = true
	for _, f := range slices.Concat(s.fragments[vaultdir.AuthorityFile], s.fragments[vaultdir.SuccessionFile], s.fragments[vaultdir.PolicyFile]) {
		text, err := readFragment(s.r.ctx, f, 0, vaultdir.MaxSetAside)
		if err != nil {
			return err
		}
		found := [][]byte{bytes.TrimSuffix(text, []byte{'\n'})}
		if succession, err := proof.ParseSuccession(text); err == nil {
			found = succession.Documents
		}
		for _, text := range found {
			s.documents[record.IDOf(text)] = text
		}
	}
	return nil
}
