package vault

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/proof"
)

// Endorse shows signatures of others under a checkpoint of this vault from now on, until there are
// some under a newer one. The caller has verified them. It waits for nobody: [base.ErrBusy] says that
// the published file lacks them, and that they should be brought once more. [base.ErrDiverged]: the
// vault never had that checkpoint.
func (v *Vault) Endorse(head proof.Checkpoint, sigs []proof.NoteSignature) error {
	w := v.View()
	switch has, err := w.HeadAt(head.Size); {
	case err != nil:
		return err
	case has != head:
		return fmt.Errorf("vault %q: %w: at size %d this replica has root %v, but others have cosigned %v", v.ledger.Name, base.ErrDiverged, head.Size, has.Root, head.Root)
	}
	for stored := false; !stored; {
		old, kept := v.ledger.Endorsed.Load(), []proof.NoteSignature(nil)
		if old != nil && old.Head.Size > head.Size {
			return nil
		} else if old != nil && old.Head == head {
			kept = old.Sigs
		}
		stored = v.ledger.Endorsed.CompareAndSwap(old, &ledger.Endorsement{Head: head, Sigs: proof.JoinSignatures(kept, sigs)})
	}
	if w.Size() != head.Size {
		return nil // another checkpoint takes the place of the published one within a second
	}
	if !v.publisher.settling.TryLock() {
		return fmt.Errorf("vault %q: %w: a checkpoint is being published", v.ledger.Name, base.ErrBusy)
	}
	defer v.publisher.settling.Unlock()
	if v.ended.Load() || v.Published() != head.Size {
		return nil // what publishes this size takes them along
	}
	w, err := w.Endorsed()
	if err != nil {
		return err
	}
	return v.ledger.Dir.Replace("checkpoint", w.Note())
}
