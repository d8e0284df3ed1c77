package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/util/iox"
	"graven/internal/util/syncx"
)

// walk visits the first records of the stage's log. The line is valid only during the call.
func (s *stage) walk(size uint64, visit func(line []byte, rec *record.Record) error) error {
	seq := uint64(0)
	file := func(first uint64) error {
		f, err := logscan.LogFilesOf(s.dir)(first)
		if err != nil {
			return base.WrapDamage(err)
		}
		defer f.Close()
		for in := logscan.NewLineReader(iox.ContextReader(s.r.ctx, f)); seq < size; seq++ {
			line, err := in.Next()
			var rec *record.Record
			switch {
			case err == nil:
				line = line[:len(line)-1]
				rec, err = record.Parse(line)
			case errors.Is(err, io.EOF) && seq > first:
				return nil
			case !errors.Is(err, io.EOF) && !errors.Is(err, logscan.ErrLongLine):
				return err
			}
			if err != nil {
				return fmt.Errorf("%w: %s, record %d: %v", base.ErrDamaged, vaultdir.LogName(first), seq, err)
			}
			if err := visit(line, rec); err != nil {
				return err
			}
		}
		return nil
	}
	for seq < size {
		if err := file(seq); err != nil {
			return err
		}
	}
	return nil
}

// blockRecords returns each block that the first records name once.
func (s *stage) blockRecords(size uint64) (list []record.Block, err error) {
	seen := map[record.ID]bool{}
	err = s.walk(size, func(_ []byte, rec *record.Record) error {
		if b, is := rec.Body.(*record.Block); is && !seen[b.ID] {
			list, seen[b.ID] = append(list, *b), true
		}
		return nil
	})
	return list, err
}

// opsOf returns the ops of a transaction.
func opsOf(tx *record.Tx, artifact func(record.ID) ([]byte, error)) ([]record.Op, error) {
	if tx.Wide == nil {
		return tx.Ops, nil
	}
	b, err := artifact(tx.Wide.Lines)
	if err != nil {
		return nil, base.WrapDamage(err)
	}
	ops, _, err := tx.Wide.Open(b)
	if err != nil {
		return nil, fmt.Errorf("%w: op lines %v: %w", base.ErrDamaged, tx.Wide.Lines, err)
	}
	return ops, nil
}

func readArtifact(blocks *block.Store, id record.ID) ([]byte, error) {
	ref, ok, err := blocks.LookupAny(id)
	if err != nil || !ok {
		return nil, cmp.Or(err, fmt.Errorf("%w: %v", block.ErrNotFound, id))
	}
	return blocks.Read(ref, id)
}

// staying has the values that an eviction keeps on the disk. For a chunked one, it has the list.
type staying map[record.ID]bool

func (st staying) add(ops []record.Op) {
	for i := range ops {
		if op := &ops[i]; op.HasValue() && ledger.Stays(op) {
			st[*cmp.Or(op.Chunks, &op.Value)] = true
		}
	}
}

// leaveAll gives stubs to the listed blocks that an eviction would remove. The stage has the log and the open blocks.
func (s *stage) leaveAll() error {
	ctx, m := s.r.ctx, s.r.m
	records, err := s.blockRecords(m.head.Size)
	if err != nil {
		return err
	}
	var ofLog, ofValues []record.Block
	for _, rec := range records {
		if _, listed := m.File(SealedBlock(rec.ID)); listed && rec.Class == record.ClassLog {
			ofLog = append(ofLog, rec)
		} else if listed {
			ofValues = append(ofValues, rec)
		}
	}
	if err := syncx.Each(ctx, downloads, ofLog, s.fetchBlock); err != nil {
		return err
	}
	blocks, err := s.openBlocks()
	if err != nil {
		return err
	}
	defer blocks.Close()
	for _, rec := range records {
		if rec.Class == record.ClassLog {
			err = errors.Join(err, blocks.LoadSealed(rec))
		} else {
			err = errors.Join(err, blocks.KnowSealed(rec))
		}
	}
	if err = errors.Join(err, blocks.LoadFound()); err != nil {
		return base.WrapDamage(err)
	}
	stay := staying{}
	err = s.walk(m.head.Size, func(_ []byte, rec *record.Record) error {
		tx, is := rec.Body.(*record.Tx)
		if !is {
			return nil
		}
		ops, err := opsOf(tx, func(id record.ID) ([]byte, error) { return readArtifact(blocks, id) })
		stay.add(ops)
		return err
	})
	if err != nil {
		return err
	}
	return syncx.Each(ctx, downloads, ofValues, func(ctx context.Context, rec record.Block) error { return s.leave(ctx, blocks, rec, stay, nil) })
}

// openBlocks opens the stage's blocks, without the open ones of an earlier attempt.
func (s *stage) openBlocks() (*block.Store, error) {
	if err := s.prune(".", func(name string) bool { return s.ready[name] || path.Dir(name) != "blocks/open" }); err != nil {
		return nil, err
	}
	return block.Open(s.dir.Sub("blocks"), s.r.m.vault)
}

func (s *stage) fetchBlock(ctx context.Context, rec record.Block) error {
	return s.fetch(ctx, backedUp{Hash: rec.ID, Size: int64(rec.Size)})
}

// leave gives a block its stub, or fetches it if it must stay. The block's table must end with the known entries.
func (s *stage) leave(ctx context.Context, blocks *block.Store, rec record.Block, stay staying, known []block.Entry) error {
	name := SealedBlock(rec.ID)
	if s.earlier != nil {
		if there, _ := s.earlier.Exists(name); there { // a verified block never gives way to an unverified one
			return s.fetchBlock(ctx, rec)
		}
	}
	location, locked, err := s.from.(Archive).Location(ctx, name)
	if err != nil {
		return sourceError(name, err)
	}
	err = blocks.Leave(rec, location, rangeReader{ctx, s.from, name, int64(rec.Size)}, func(all []block.Entry) ([]block.Entry, error) {
		if !slices.Equal(all[max(0, len(all)-len(known)):], known) {
			return nil, fmt.Errorf("%w: %s: the table of contents differs from the log", base.ErrDamaged, name)
		}
		return slices.DeleteFunc(slices.Clone(all), func(e block.Entry) bool {
			return !stay[e.ID] && (rec.Number != nil || !stay[all[len(all)-1].ID])
		}), nil
	})
	switch {
	case errors.Is(err, block.ErrStays), errors.Is(err, block.ErrUnknownVersion): // the hash tells a new version from damage
		return s.fetchBlock(ctx, rec)
	case err != nil:
		return base.WrapDamage(err)
	}
	s.locked(func() {
		s.r.copied.Add(int64(rec.Size))
		if s.ready[block.EvictedFile(rec.ID)] = true; !locked {
			s.unlocked++
		}
	})
	return nil
}

// rangeReader reads a file of a backup with one request for each read.
type rangeReader struct {
	ctx  context.Context
	from Ranges
	name string
	size int64
}

func (r rangeReader) ReadAt(p []byte, off int64) (int, error) {
	in, err := r.from.OpenRange(r.ctx, r.name, off, min(int64(len(p)), r.size-off))
	if err != nil {
		return 0, sourceError(r.name, err)
	}
	defer in.Close()
	n, err := io.ReadFull(in, p)
	if isShort(err) {
		err = io.EOF
	}
	return n, err
}

// isShort reports whether a read has met the end of a file, and not that of a connection.
func isShort(err error) bool {
	return (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) && !errors.Is(err, base.ErrUnavailable)
}
