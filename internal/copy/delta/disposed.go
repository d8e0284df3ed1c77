package delta

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
	"graven/internal/util/iox"
)

// A source that has disposed of blocks writes version 2 of the delta (docs/format.md §28). It differs in three ways:
//
//	artifacts   a disposed artifact is the line `disposed <id> <length>`
//	block       the frame of a disposed chunk block holds its stub
//	stub        each record of a numbered block has a frame too, with the block's stub, or empty
//
// The records that allow this come later in the log. The mirror publishes nothing until it has applied them.

var stubFrame = frameKind{"stub", block.MaxStub}

const disposedLine = "disposed %v %d\n"

// hasDisposed reports whether a record under the checkpoint disposes of blocks.
func (d *sender) hasDisposed() (bool, error) {
	if !d.view.Policy().Retains() {
		return false, nil
	}
	f, err := d.v.Ledger().FactsBefore(d.head.Size).Fact(retain.DisposalKey)
	return f.Seq != 0, err
}

// covers returns an error unless a record under the checkpoint disposes of a block that has a stub.
func (d *sender) covers(id record.ID, seq uint64) error {
	f, err := d.view.DisposalOf(id)
	if err != nil || f.Seq != 0 && f.Seq < d.head.Size {
		return err
	}
	if err = d.v.Ledger().Damaged(&block.Disposed{Block: id, Seq: seq}); errors.Is(err, base.ErrDamaged) {
		return err
	}
	return fmt.Errorf("%w: the source disposed of block %v during the sync; run the sync again", base.ErrInterrupted, id)
}

// disposedArtifact adds the line of an artifact that could not be read for this reason.
func (d *sender) disposedArtifact(s *outgoing, id record.ID, gone *block.Disposed) error {
	s.artifacts = fmt.Appendf(s.artifacts, disposedLine, id, gone.Size)
	return d.covers(gone.Block, gone.Seq)
}

// block writes the frame of a block record.
func (d *sender) block(rec record.Block) error {
	l := d.v.Ledger()
	kind, text := blockFrame(rec), []byte(nil)
	if rec.Number != nil {
		kind = stubFrame
	}
	if l.Blocks.Where(rec.ID) == block.Stubbed {
		st, err := l.Blocks.StubOf(rec)
		if err != nil {
			return l.Damaged(err)
		}
		if err := d.covers(rec.ID, st.Seq); err != nil {
			return err
		}
		text = st.Text()
	}
	if text != nil || rec.Number != nil {
		_, err := d.out.Write(kind.append(nil, text))
		return err
	}
	if _, err := io.WriteString(d.out, kind.header(int64(rec.Size))); err != nil {
		return err
	}
	to, sum, from := &iox.ErrWriter{W: d.out}, sha256.New(), damage.Source{By: "sync"}
	_, err := l.Blocks.CopySealed(rec, io.MultiWriter(sum, to))
	if to.Err != nil { // the receiver's error says nothing about this vault
		return err
	}
	if got := record.ID(sum.Sum(nil)); err == nil && got != rec.ID { // the receiver refuses the block
		file := flaw.File(fmt.Sprintf("blocks/sealed/%.2s/%[1]s.blk", rec.ID.Hex()))
		d.v.ReportDamage(from, flaw.Errorf("%w: %s: the file has SHA-256 %v, which does not match its name", base.ErrDamaged, file, got))
	}
	if gone, is := errors.AsType[*block.Disposed](err); is {
		return fmt.Errorf("%w: %v during the sync; run the sync again", base.ErrInterrupted, gone)
	}
	return l.DamagedIn(from, err)
}

// offerStubs prepares a mirror for the disposed blocks of a stretch.
func (t *stretch) offerStubs(v *vault.Vault) error {
	t.mirror = v
	for _, g := range t.groups {
		for _, rec := range g.Blocks {
			if stub := t.blocks[rec.ID]; rec.Number != nil && stub != nil && stub.Size() > 0 {
				if err := v.Ledger().Blocks.OfferStub(rec, fsx.Reading(stub, stub.Size())); err != nil {
					return fmt.Errorf("the delta: %w", base.WrapDamage(err))
				}
			}
		}
	}
	return nil
}

// placeholder returns the bytes to append for an artifact, if a line says that it was disposed of.
func (t *stretch) placeholder(line []byte, id record.ID) (b []byte, is bool, err error) {
	size := decimal(strings.TrimSpace(string(line[bytes.LastIndexByte(line, ' ')+1:])))
	if t.mirror == nil || string(line) != fmt.Sprintf(disposedLine, id, size) || size > t.mirror.Ledger().Genesis.ValueLimit {
		return nil, false, nil
	}
	b, err = t.mirror.Ledger().Blocks.Placeholder(int64(size))
	return b, true, err
}
