package ledger

import (
	"fmt"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Others may cosign what a vault says of itself: the machines that hold its replicas, each with a
// key of its own, so that nobody has to believe the one that has the vault's; or the witnesses
// that its records name. Whoever asks them decides how many are enough. The vault is given their
// signatures behind the acknowledgements, and shows them.
//
//	view ─▶ receipts, proofs                               the log's signature
//	     └▶ cosigned by others, a moment later ─▶ Endorse ─▶ the checkpoint that is served
//	                                                       ─▶ the file, if nothing newer is on its way to it

// Endorsement are signatures of others under a checkpoint of the vault.
type Endorsement struct {
	Head proof.Checkpoint
	Sigs []proof.NoteSignature
}

// HeadAt is the checkpoint that the vault had when it had so many records. [base.ErrFuture]: it has
// fewer. [base.ErrNotFound]: no commit ended there, so nobody ever signs that size.
func (w *View) HeadAt(size uint64) (proof.Checkpoint, error) {
	if size == w.head.Size {
		return w.head, nil
	}
	if size == 0 || size > w.head.Size {
		return proof.Checkpoint{}, fmt.Errorf("size %d: %w: the vault has %d records", size, base.ErrFuture, w.head.Size)
	}
	line, err := w.Record(size - 1)
	if err != nil {
		return proof.Checkpoint{}, err
	}
	if f, err := record.ParseFrame(line); err != nil || f.Kind != record.KindCommit {
		return proof.Checkpoint{}, fmt.Errorf("size %d: %w: record %d is not a commit", size, base.ErrNotFound, size-1)
	}
	root, err := merkle.RootFrom(size, w.Hashes())
	return proof.Checkpoint{Origin: w.ledger.OriginAt(w.authority, size), Size: size, Root: root}, w.ledger.Damaged(err)
}

// Endorsed is the view with all signatures that are here under its checkpoint, also in its proofs,
// and with more, which the caller has verified. Unlike [View.Cosigned] it can do without the
// vault's second key.
func (w *View) Endorsed(more ...proof.NoteSignature) (all *View, err error) {
	if w.both != nil || w.authority.Hands.Cosigner != nil {
		all, err = w.Cosigned()
	} else {
		all = new(*w)
		all.note, err = w.endorsedBy(w.ledger.Endorsed.Load(), w.note)
	}
	if err == nil && len(more) > 0 {
		all.note, err = w.endorsedBy(&Endorsement{w.head, more}, all.note)
		all.both = all.note
	}
	return all, err
}

// endorsedBy adds the signatures of others to a note of the view, if there are any under it.
func (w *View) endorsedBy(e *Endorsement, note []byte) ([]byte, error) {
	if e == nil || e.Head != w.head {
		return note, nil
	}
	n, err := proof.ParseNote(note)
	if err != nil {
		return nil, err
	}
	n.Sigs = proof.JoinSignatures(n.Sigs, e.Sigs)
	return n.Bytes(), nil
}

// endorsedWithin is how far what is served may be behind, in times of Options.PublishEvery, so that
// it bears signatures of others. If nobody cosigns any more, readers still see the log grow.
const endorsedWithin = 10

// Served is the view whose checkpoint readers of the log get, with its signatures: the newest that
// others have cosigned, or if that is long ago w itself.
func (w *View) Served() *View {
	e, within := w.ledger.Endorsed.Load(), endorsedWithin*max(w.ledger.Options.PublishEvery, time.Second)
	if w.Witnessed() {
		e = w.heldBack(e, within)
	}
	if e != nil && e.Head.Size < w.head.Size {
		if at, err := w.TimeOf(e.Head.Size - 1); err == nil && (w.Witnessed() || w.at.Sub(at) <= within) {
			then := *w
			then.head, then.at, then.both = e.Head, at, nil
			if then.note, err = w.authority.Hands.Signer.SignCheckpoint(then.head); err == nil {
				w = &then
			}
		}
	}
	var sigs []proof.NoteSignature // those of a newer one may have taken their place by now
	if e != nil && e.Head == w.head {
		sigs = e.Sigs
	}
	if all, err := w.Endorsed(sigs...); err == nil {
		return all
	}
	return w
}

// heldBack is what is served where witnesses cosign: e, until a record has waited for them too
// long. Witnesses are slower than replicas, and may be away for days; so the wait begins with the
// first record that is not shown, and signatures that come late do not take readers back.
func (w *View) heldBack(e *Endorsement, within time.Duration) *Endorsement {
	for {
		last := w.ledger.unaided.Load()
		if e == nil || last != nil && last.Head.Size > e.Head.Size {
			e = last
		}
		if e != nil && e.Head.Size >= w.head.Size {
			return e
		}
		if e != nil && w.witnesses.Any() {
			if since, err := w.TimeOf(e.Head.Size); err == nil && w.ledger.Host.Now().Sub(since).Abs() <= within {
				return e
			}
		}
		if now := (&Endorsement{Head: w.head}); w.ledger.unaided.CompareAndSwap(last, now) {
			return now
		}
	}
}
