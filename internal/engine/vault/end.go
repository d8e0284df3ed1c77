package vault

import (
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/format/ending"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// checkSuccessor refuses a closing that names one of the vault's own keys.
func (v *Vault) checkSuccessor(next *rules.Policy) error {
	for a := v.View().Authority(); a != nil && next.Successor != ""; a = a.Before {
		if slices.Contains(a.Vkeys, next.Successor) {
			return fmt.Errorf("%w: the successor %s is a key of this vault; give the verifier key of the vault that continues it", base.ErrInvalid, next.Successor)
		}
	}
	return nil
}

// markClosed writes the closing marker after the policy that has closed the vault. Both are in one group, so a crash
// leaves both or neither.
func (c *committer) markClosed(g *group) (err error) {
	tip := &c.ledger.Tip
	if tip.Policy.Retains() {
		if err := c.ledger.LoadRetention(); err != nil {
			return err
		}
	}
	tx := ownTx()
	tx.Put([]byte(ending.ClosedPrefix+tip.Policy.Successor), Bytes(nil), PutOptions{})
	return c.sequenceOwn(g, tx)
}

// refuseRemoved refuses every transaction and document after the removal.
func (c *committer) refuseRemoved(r *Request) error {
	end, err := c.ledger.EndBefore(c.ledger.Tip.Next)
	if err == nil && end.Removed != 0 && r.errand == nil {
		return fmt.Errorf("vault %q: %w by record %d", c.ledger.Name, base.ErrRemoved, end.Removed)
	}
	return err
}

// sequenceEnd applies the rule of package [ending] to a transaction.
func (c *committer) sequenceEnd(r *Request) error {
	refusal, err := c.ledger.EndAllows(c.ledger.Tip.Next, r.Ops)
	switch {
	case refusal != nil:
		return fmt.Errorf("%w: %w", base.ErrDenied, refusal)
	case err == nil && ending.IsRemoval(r.Ops) && r.retention != c.ledger.Tip.Policy.Retains():
		return fmt.Errorf("%w: the vault has just got retention rules; nothing was written, so try again", base.ErrConflict)
	}
	return err
}

// Removal returns the transaction that removes a closed vault. It may be committed, or given to [Vault.JudgeFacts].
func (v *Vault) Removal(by retention.Change) (*Tx, error) {
	w := v.View()
	end, err := w.End()
	if err != nil {
		return nil, err
	}
	if end.Closed == 0 {
		return nil, errreason.VaultOpen.Errorf("vault %q: %w: only a closed vault can be removed", v.ledger.Name, base.ErrDenied)
	}
	return v.RemovalAfter(end.Closed, by)
}

// RemovalAfter is [Vault.Removal] as if record closed had closed the vault. Unless it has, the result can only be judged.
func (v *Vault) RemovalAfter(closed uint64, by retention.Change) (*Tx, error) {
	note, err := retain.Note{Reason: by.Reason}.Encode()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	tx := &Tx{Actor: by.Actor, ID: by.ID, Sign: by.Sign, retention: v.View().Policy().Retains()}
	tx.In(record.SpaceSystem)
	tx.Put([]byte(ending.RemovedKey(closed)), Bytes(note), PutOptions{Type: "application/json"})
	return tx, nil
}

// Removed reports whether the vault has written its removal. It also works after [Vault.Close]. A mirror that has only
// copied that record is not removed.
func (v *Vault) Removed() bool {
	if w := v.View(); w != nil && !v.ended.Load() && v.Mirror() == "" {
		if end, err := w.End(); err == nil && end.Removed != 0 {
			return true
		}
	}
	return v.removed.Load()
}
