package graven

import (
	"fmt"
	"slices"
	"time"

	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// Others may cosign what a vault says of itself: the machines that hold its replicas, each with a
// key of its own, so that nobody has to believe the one that has the vault's; or the witnesses
// that its records name. Whoever asks them decides how many are enough. The vault is given their
// signatures behind the acknowledgements, and shows them.
//
//	view ─▶ receipts, proofs                               the log's signature
//	     └▶ cosigned by others, a moment later ─▶ Endorse ─▶ the checkpoint that is served
//	                                                       ─▶ the file, if nothing newer is on its way to it

// endorsement are signatures of others under a checkpoint of the vault.
type endorsement struct {
	head proof.Checkpoint
	sigs []proof.NoteSignature
}

// HeadAt is the checkpoint that the vault had when it had so many records. [ErrFuture]: it has
// fewer. [ErrNotFound]: no commit ended there, so nobody ever signs that size.
func (w *View) HeadAt(size uint64) (proof.Checkpoint, error) {
	if size == w.head.Size {
		return w.head, nil
	}
	if size == 0 || size > w.head.Size {
		return proof.Checkpoint{}, fmt.Errorf("size %d: %w: the vault has %d records", size, ErrFuture, w.head.Size)
	}
	line, err := w.Record(size - 1)
	if err != nil {
		return proof.Checkpoint{}, err
	}
	if f, err := record.ParseFrame(line); err != nil || f.Kind != record.KindCommit {
		return proof.Checkpoint{}, fmt.Errorf("size %d: %w: record %d is not a commit", size, ErrNotFound, size-1)
	}
	root, err := merkle.RootFrom(size, w.hashes())
	return proof.Checkpoint{Origin: w.head.Origin, Size: size, Root: root}, w.ledger.damaged(err)
}

// Endorse shows signatures of others under a checkpoint of this vault from now on, until there are
// some under a newer one. The caller has verified them. It waits for nobody: [ErrBusy] says that
// the published file lacks them, and that they should be brought once more. [ErrDiverged]: the
// vault never had that checkpoint.
func (v *Vault) Endorse(head proof.Checkpoint, sigs []proof.NoteSignature) error {
	w := v.View()
	switch has, err := w.HeadAt(head.Size); {
	case err != nil:
		return err
	case has != head:
		return fmt.Errorf("vault %q: %w: at size %d this replica has root %v, but others have cosigned %v", v.ledger.name, ErrDiverged, head.Size, has.Root, head.Root)
	}
	if old := v.ledger.endorsed.Load(); old != nil && (old.head.Size > head.Size || old.head.Size == head.Size && len(old.sigs) > len(sigs)) {
		return nil
	}
	v.ledger.endorsed.Store(&endorsement{head, slices.Clone(sigs)})
	if w.Size() != head.Size {
		return nil // another checkpoint takes the place of the published one within a second
	}
	if !v.publisher.settling.TryLock() {
		return fmt.Errorf("vault %q: %w: a checkpoint is being published", v.ledger.name, ErrBusy)
	}
	defer v.publisher.settling.Unlock()
	if v.ended.Load() || v.published() != head.Size {
		return nil // what publishes this size takes them along
	}
	w, err := w.Endorsed()
	if err != nil {
		return err
	}
	return v.ledger.dir.Replace("checkpoint", w.note)
}

// Endorsed is the view with all signatures that are here under its checkpoint, also in its proofs,
// and with more, which the caller has verified. Unlike [View.Cosigned] it can do without the
// vault's second key.
func (w *View) Endorsed(more ...proof.NoteSignature) (all *View, err error) {
	if w.both != nil || w.authority.hands.cosigner != nil {
		all, err = w.Cosigned()
	} else {
		all = new(*w)
		all.note, err = w.endorsedBy(w.ledger.endorsed.Load(), w.note)
	}
	if err == nil && len(more) > 0 {
		all.note, err = w.endorsedBy(&endorsement{w.head, more}, all.note)
		all.both = all.note
	}
	return all, err
}

// endorsedBy adds the signatures of others to a note of the view, if there are any under it.
func (w *View) endorsedBy(e *endorsement, note []byte) ([]byte, error) {
	if e == nil || e.head != w.head {
		return note, nil
	}
	n, err := proof.ParseNote(note)
	if err != nil {
		return nil, err
	}
	n.Sigs = proof.JoinSignatures(n.Sigs, e.sigs)
	return n.Bytes(), nil
}

// endorsedWithin is how far what is served may be behind, in times of Options.PublishEvery, so that
// it bears signatures of others. If nobody cosigns any more, readers still see the log grow.
const endorsedWithin = 10

// served is the view whose checkpoint readers of the log get, with its signatures: the newest that
// others have cosigned, or if that is long ago w itself.
func (w *View) served() *View {
	e, within := w.ledger.endorsed.Load(), endorsedWithin*max(w.ledger.opts.PublishEvery, time.Second)
	if w.witnessed() {
		e = w.heldBack(e, within)
	}
	if e != nil && e.head.Size < w.head.Size {
		if at, err := w.timeOf(e.head.Size - 1); err == nil && (w.witnessed() || w.at.Sub(at) <= within) {
			then := *w
			then.head, then.at, then.both = e.head, at, nil
			if then.note, err = w.authority.hands.signer.SignCheckpoint(then.head); err == nil {
				w = &then
			}
		}
	}
	var sigs []proof.NoteSignature // those of a newer one may have taken their place by now
	if e != nil && e.head == w.head {
		sigs = e.sigs
	}
	if all, err := w.Endorsed(sigs...); err == nil {
		return all
	}
	return w
}

// heldBack is what is served where witnesses cosign: e, until a record has waited for them too
// long. Witnesses are slower than replicas, and may be away for days; so the wait begins with the
// first record that is not shown, and signatures that come late do not take readers back.
func (w *View) heldBack(e *endorsement, within time.Duration) *endorsement {
	for {
		last := w.ledger.unaided.Load()
		if e == nil || last != nil && last.head.Size > e.head.Size {
			e = last
		}
		if e != nil && e.head.Size >= w.head.Size {
			return e
		}
		if e != nil && w.witnesses.Any() {
			if since, err := w.timeOf(e.head.Size); err == nil && w.ledger.host.Now().Sub(since).Abs() <= within {
				return e
			}
		}
		if now := (&endorsement{head: w.head}); w.ledger.unaided.CompareAndSwap(last, now) {
			return now
		}
	}
}
