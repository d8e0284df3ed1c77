package backup

import (
	"bufio"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"sort"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/util/iox"
	"graven/internal/util/syncx"
)

// readLogClass finds the documents and the op lines. They are part of the log, so it returns the number of records
// before the first that has lost one.
func (s *salvager) readLogClass() (limit uint64, err error) {
	c, err := s.contents(false)
	if err != nil {
		return 0, err
	}
	err = syncx.Each(s.r.ctx, downloads, c.blocks, func(ctx context.Context, b *wantedBlock) error {
		file, lost, err := "", []block.Entry(nil), base.ErrDamaged
		if b.rec != nil {
			file, err = SealedBlock(b.rec.ID), s.fetchBlock(ctx, *b.rec)
		}
		if errors.Is(err, base.ErrDamaged) {
			file, lost, err = s.rebuild(ctx, b, s.documents)
		}
		s.locked(func() {
			for _, e := range b.Entries {
				s.inLog[e.ID] = placed{file, e}
			}
			for _, e := range lost {
				delete(s.inLog, e.ID)
			}
		})
		return err
	})
	limit = s.intactSize()
	for id, seq := range c.class(record.ClassLog).first {
		if _, intact := s.inLog[id]; !intact {
			limit = min(limit, seq)
		}
	}
	if limit < s.intactSize() {
		s.note("record %d has lost its document or its op lines, so the log is intact only before it", limit)
	}
	return limit, err
}

// fill builds the blocks of the log that [restorer.planSalvage] has left.
func (s *salvager) fill() error {
	c, err := s.contents(true)
	if err != nil {
		return err
	}
	blocks, err := s.openBlocks()
	if err != nil {
		return err
	}
	defer blocks.Close()
	clear(s.ready) // the checkpoint may be older than the manifest
	for _, f := range s.r.m.Files {
		s.done(f.Name)
	}
	for _, e := range s.ends {
		s.done(vaultdir.LogName(e.at.File))
	}
	var holes []byte
	err = syncx.Each(s.r.ctx, downloads, c.blocks, func(ctx context.Context, b *wantedBlock) error {
		if b.rec != nil {
			return s.sealed(ctx, c, blocks, b)
		}
		file, lost, err := s.rebuild(ctx, b, s.documents)
		if err != nil {
			return err
		}
		s.locked(func() { holes, s.ready[b.name()] = block.AppendHoles(holes, b.Header, lost), true })
		return s.move(file, b.name())
	})
	for _, class := range c.classes {
		for _, rec := range class.admitted { // no op names it, so its layout is unknown
			if err == nil {
				err = s.fetchBlock(s.r.ctx, *rec)
			}
		}
	}
	if err == nil && holes != nil {
		s.done(block.HolesFile)
		err = s.dir.Replace(block.HolesFile, holes)
	}
	if err == nil {
		err = s.finish()
	}
	s.r.report.Files, s.r.report.Bytes = len(s.ready), vaultdir.SizeBelow(s.dir, "log")+vaultdir.SizeBelow(s.dir, "blocks")
	return err
}

// sealed gives the stage a sealed block or a stub of it.
func (s *salvager) sealed(ctx context.Context, c *contents, blocks *block.Store, b *wantedBlock) (err error) {
	rec := *b.rec
	if seq := c.disposed[rec.ID]; seq != 0 {
		if done, err := s.disposalStub(ctx, b, seq); done || err != nil {
			return err
		}
	}
	switch {
	case !s.r.o.LeaveBlocks || rec.Class == record.ClassLog:
		err = s.fetchBlock(ctx, rec)
	case b.op != nil:
		err = s.leave(ctx, blocks, rec, c.stay, b.Entries[len(b.Entries)-1:])
	default:
		err = s.leave(ctx, blocks, rec, c.stay, b.Entries)
	}
	if !errors.Is(err, base.ErrDamaged) {
		return err
	}
	if _, listed := s.listed.File(SealedBlock(rec.ID)); listed {
		s.note("%v", err)
	}
	known := s.documents
	if b.op != nil {
		if known, err = s.findList(ctx, b); err != nil {
			return err
		}
	}
	file, lost, err := s.rebuild(ctx, b, known)
	if err != nil {
		return err
	}
	if len(lost) == 0 { // a block that was sealed with holes has another hash once they are filled
		if id, _, err := vaultdir.HashFile(ctx, s.dir, file); err != nil {
			return err
		} else if id == rec.ID {
			s.done(SealedBlock(id))
			return s.move(file, SealedBlock(id))
		}
	}
	f, err := s.dir.Open(file)
	if err != nil {
		return err
	}
	s.done(block.EvictedFile(rec.ID))
	err = s.dir.ReplaceFrom(block.EvictedFile(rec.ID), func(w io.Writer) error {
		_, err := b.WriteLost(w, rec, func(e block.Entry) []byte { return block.ReadEntry(f, e) })
		return err
	})
	return errors.Join(err, f.Close(), s.dir.Discard(file))
}

// disposalStub writes the stub of a block that was disposed of. Only that of a chunk block can be lost.
func (s *salvager) disposalStub(ctx context.Context, b *wantedBlock, seq uint64) (done bool, err error) {
	name := block.StubFile(b.rec.ID)
	done = b.op == nil
	for i := 0; !done && i < len(s.fragments[name]); i++ {
		text, err := readFragment(ctx, s.fragments[name][i], 0, block.MaxStub)
		if err != nil {
			return false, err
		}
		if st, err := block.ParseStub(name, text, s.genesis.Vault); err == nil && st.Fits(*b.rec) == nil {
			b.Entries, done = st.Entries, true
		}
	}
	if !done {
		return false, nil
	}
	s.done(name)
	return true, s.dir.Replace(name, b.Stub(*b.rec, seq).Text())
}

// findList returns the list of a chunk block if it can be had, and names the chunks. A damaged list follows from intact
// chunks, unless some of them repeat.
func (s *salvager) findList(ctx context.Context, b *wantedBlock) (map[record.ID][]byte, error) {
	chunks, last := b.Chunks(), b.Entries[len(b.Entries)-1]
	for _, f := range s.fragments[b.name()] {
		text, err := readFragment(ctx, f, last.Offset, last.Size)
		if err == nil && record.IDOf(text) != last.ID {
			list := block.List{Whole: b.op.Value, Size: b.op.Size, Chunk: s.genesis.ChunkSize}
			for i := 0; err == nil && i < len(chunks); i++ {
				text, err = readFragment(ctx, f, chunks[i].Offset, chunks[i].Size)
				list.Chunks = append(list.Chunks, record.IDOf(text))
			}
			text = block.AppendList(nil, list)
		}
		if err != nil || record.IDOf(text) == last.ID && b.NameChunks(text) {
			return map[record.ID][]byte{last.ID: text}, err
		}
	}
	return nil, nil
}

// rebuild writes a block to a scratch file, from known artifacts and from fragments. The lost ones are zeros there.
func (s *salvager) rebuild(ctx context.Context, b *wantedBlock, known map[record.ID][]byte) (file string, lost []block.Entry, err error) {
	file = scratchFolder + path.Base(b.name())
	if err := s.dir.Discard(file); err != nil {
		return "", nil, err
	}
	out, err := s.dir.Append(file, true)
	if err != nil {
		return "", nil, err
	}
	if err = b.WriteFrames(out); err == nil && b.rec != nil {
		_, err = out.WriteAt(b.Tail(), b.End())
	}
	for _, e := range b.Entries {
		if text := known[e.ID]; record.IDOf(text) != e.ID { // so the empty value is always known
			lost = append(lost, e)
		} else if err == nil {
			_, err = out.WriteAt(text, e.Offset)
		}
	}
	for _, f := range s.fragments[b.name()] {
		if err == nil {
			lost, err = copyIntact(ctx, f, lost, out)
		}
	}
	return file, lost, errors.Join(err, out.Close())
}

// copyIntact copies the wanted artifacts that a fragment has intact, and returns the others.
func copyIntact(ctx context.Context, f fragment, wanted []block.Entry, out io.WriterAt) ([]block.Entry, error) {
	from := sort.Search(len(wanted), func(i int) bool { return wanted[i].Offset >= f.Offset })
	to := sort.Search(len(wanted), func(i int) bool { return wanted[i].Offset+wanted[i].Size > f.Offset+f.Size })
	if from >= to {
		return wanted, nil
	}
	at := wanted[from].Offset
	body, err := f.Open(ctx, at-f.Offset, wanted[to-1].Offset+wanted[to-1].Size-at)
	if isGone(err) {
		return wanted, nil
	} else if err != nil {
		return nil, err
	}
	defer body.Close()
	in := bufio.NewReaderSize(iox.ContextReader(ctx, body), 64<<10)
	var left []block.Entry
	for _, e := range wanted[from:to] {
		b := make([]byte, e.Size)
		if err == nil {
			_, err = io.CopyN(io.Discard, in, e.Offset-at)
		}
		if at = e.Offset + e.Size; err == nil {
			_, err = io.ReadFull(in, b)
		}
		if err != nil && !isShort(err) && !isGone(err) {
			return nil, err
		}
		if record.IDOf(b) != e.ID {
			left = append(left, e)
		} else if _, err := out.WriteAt(b, e.Offset); err != nil {
			return nil, err
		}
	}
	return slices.Replace(wanted, from, to, left...), nil
}
