package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
)

// Table implements [retain.Tables].
func (f factLog) Table(b record.Block) (artifacts []record.ID, table record.ID, err error) {
	st, err := f.ledger.Blocks.StubOf(b)
	if err == nil && f.ledger.Audit != nil { // a record from before the loss names the true table
		err = f.ledger.Blocks.LostTable(b)
	}
	if err != nil {
		return nil, table, f.ledger.Damaged(err)
	}
	for _, e := range st.Entries {
		artifacts = append(artifacts, e.ID)
	}
	return artifacts, st.Table, nil
}

// DisposalOf returns the fact that disposes of a block, up to the view's checkpoint. Its Seq is 0 if there is none.
func (w *View) DisposalOf(id record.ID) (retain.Fact, error) {
	if !w.policy.Retains() && w.policy.Lacks == "" {
		return retain.Fact{}, nil
	}
	return factLog{w.ledger, w.head.Size}.Fact(retain.DisposeKey(id))
}

// Unrecorded is the damage of a stub that no record confirms.
func Unrecorded(id record.ID) *block.Damage {
	return &block.Damage{File: block.StubFile(id), What: "stub", Wanted: "a record that disposes of the block", Got: "none, so the block is lost"}
}

// PublishedSince reports whether a record is at or after a size, and covered by the checkpoint that a vault's folder has
// now. A stub that names such a record was written by another process after the caller's view was taken.
func PublishedSince(dir fsx.Dir, size, seq uint64) bool {
	if seq < size {
		return false
	}
	head, _, err := vaultdir.ReadCheckpoint(dir)
	return err == nil && seq < head.Size
}

// erased turns the error of a read from a stub into a [*retention.ErasedError], or into damage if no record confirms
// the stub.
func (l *Ledger) erased(d *block.Disposed) error {
	w := l.View()
	if w == nil {
		return base.WrapDamage(Unrecorded(d.Block))
	}
	f, err := w.DisposalOf(d.Block)
	switch {
	case err != nil:
		return err
	case f.Seq != 0:
		if err := l.lostCopy(w, d); err != nil {
			return err
		}
		at, err := retain.TimeOf(w.Facts(), f.Seq)
		if err != nil {
			return err
		}
		return &retention.ErasedError{Seq: f.Seq, Time: at}
	case PublishedSince(l.Dir, w.Size(), d.Seq):
		return &retention.ErasedError{Seq: d.Seq}
	case l.Blocks.Unconfirmed() && !l.owner.Standalone():
		return fmt.Errorf("vault %q: %w: %v; try again when this copy has caught up", l.Name, base.ErrBusy, d)
	}
	return l.Damaged(Unrecorded(d.Block))
}

// shreddedFirst returns the error for a value that could not be opened. If the value was shredded before its block was
// disposed of, that is the shred. enc returns the Enc of the value's op.
func (w *View) shreddedFirst(err error, enc func() (string, error)) error {
	if !errors.Is(err, retention.ErrErased) || w.ledger.DataKeys == nil {
		return err
	}
	name, _ := enc() // without it, the disposal is the answer
	if id, nameErr := encryption.ParseName(name); nameErr == nil {
		if shred, _ := w.ledger.DataKeys.shredded(id); shred != nil && shred.Lost == "" {
			return shred
		}
	}
	return err
}

// opOf returns the op that wrote an entry's value.
func (w *View) opOf(e Entry) (*record.Op, error) {
	ops, err := w.Ops(e.Seq)
	if i := slices.IndexFunc(ops, func(op record.Op) bool { return op.HasValue() && op.Value == e.Value }); i >= 0 {
		return &ops[i], err
	}
	return nil, err
}

// VerifyStub verifies a block's stub against its checksum, and against its record in a log.
func (l *Ledger) VerifyStub(log retain.Log, id record.ID) (*block.Stub, error) {
	st, err := l.Blocks.ReadStub(id)
	if err != nil {
		return nil, err
	}
	f, err := log.Fact(retain.DisposeKey(id))
	if err != nil {
		return st, err
	}
	if f.Seq == 0 {
		return st, Unrecorded(id)
	}
	t, err := retain.RecordedTarget(log, f)
	if err != nil {
		return st, err
	}
	if st.Seq != f.Seq || st.Table != t.Table {
		const text = "record %d and table %v"
		return st, &block.Damage{File: block.StubFile(id), What: "stub", Wanted: fmt.Sprintf(text, f.Seq, t.Table), Got: fmt.Sprintf(text, st.Seq, st.Table)}
	}
	return st, st.Fits(t.Block)
}

// CheckStub is [Ledger.VerifyStub] for a vault that is in use. It accepts a stub whose record this process has not seen
// yet, if another process has published it or this copy is still catching up.
func (w *View) CheckStub(id record.ID) error {
	l := w.ledger
	st, err := l.VerifyStub(factLog{l, w.head.Size}, id)
	if st != nil && st.Seq >= w.head.Size && (l.Blocks.Unconfirmed() && !l.owner.Standalone() || PublishedSince(l.Dir, w.head.Size, st.Seq)) {
		return nil
	}
	return err
}

// ConfirmDisposals returns an error if a mirror or a replica has accepted a placeholder or a stub that its records so far
// do not justify.
func (l *Ledger) ConfirmDisposals() error {
	log := l.View().Facts()
	return base.WrapDamage(l.Blocks.Confirm(func(id record.ID) error {
		if !l.View().policy.Retains() {
			return Unrecorded(id)
		}
		l.disposals.mu.Lock()
		done := l.disposals.done[id]
		l.disposals.mu.Unlock()
		if done {
			return nil
		}
		_, err := l.VerifyStub(log, id)
		return err
	}))
}

// noticePrefix begins what one replica sends another in place of a disposed artifact. The artifact's size follows.
const noticePrefix = "graven-disposed 1 "

// ArtifactForReplica reads an artifact without asking other replicas. For a disposed one it returns a notice, which
// [Ledger.ArtifactFromReplica] understands.
func (l *Ledger) ArtifactForReplica(id record.ID) ([]byte, error) {
	return l.ArtifactBy(id, func(ref block.Ref, id record.ID) ([]byte, error) {
		b, err := l.Blocks.ReadOwn(ref, id)
		if d, is := errors.AsType[*block.Disposed](err); is && errors.Is(l.erased(d), retention.ErrErased) {
			return strconv.AppendInt([]byte(noticePrefix), d.Size, 10), nil
		}
		return b, err
	})
}

// ArtifactFromReplica verifies what another replica has sent for an artifact, and returns the bytes to append.
func (l *Ledger) ArtifactFromReplica(id record.ID, sent []byte) ([]byte, error) {
	sum := record.IDOf(sent)
	if sum == id {
		return sent, nil
	}
	if text, is := bytes.CutPrefix(sent, []byte(noticePrefix)); is {
		if size, err := strconv.ParseUint(string(text), 10, 32); err == nil && size <= l.Genesis.ValueLimit {
			return l.Blocks.Placeholder(int64(size))
		}
	}
	return nil, flaw.Errorf("%w: requested artifact %v, but received one with hash %v", base.ErrDamaged, flaw.Value(id), sum)
}

// FetchStubs asks another replica for the stubs of those numbered blocks that may hold placeholders here. open returns
// the other replica's file of a block, which is its stub if it was disposed of.
func (l *Ledger) FetchStubs(blocks []record.Block, open func(record.Block) (fsx.File, error)) error {
	for _, rec := range blocks {
		if rec.Number == nil || !l.Blocks.Unconfirmed() {
			continue
		}
		f, err := open(rec)
		if err != nil {
			return err
		}
		if err := errors.Join(l.Blocks.OfferStub(rec, f), f.Close()); err != nil {
			return base.WrapDamage(err)
		}
	}
	return nil
}

// Disposes reports whether the stored keys that a group has written are those of a disposal.
func Disposes(touched [][]byte) bool {
	return slices.ContainsFunc(touched, func(key []byte) bool { return key[0] == record.SpaceSystem && string(key[1:]) == retain.DisposalKey })
}
