package vault

// A restored vault lacks the holds that were placed after its backup, so it destroys nothing until a person has confirmed
// them. Only the writer applies this rule: a log does not show that its vault was rolled back.

import (
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/format/shellword"
)

// HoldsUnconfirmed reports whether the vault was adopted or is known to be rolled back, and nobody has confirmed its holds since.
func HoldsUnconfirmed(w *ledger.View) (bool, error) {
	lost := w.Ledger().DataKeys.Rollback()
	if w.Epoch() == 0 && lost.To == 0 {
		return false, nil
	}
	f, err := w.Facts().Fact(retain.ConfirmedKey(w.Epoch()))
	return !f.Live || f.Seq < lost.From, err
}

// CheckHoldsConfirmed returns the error that every destruction gets while [HoldsUnconfirmed]. A caller that prepares a
// destruction with other writes calls it first.
func (v *Vault) CheckHoldsConfirmed() error {
	unconfirmed, err := HoldsUnconfirmed(v.View())
	if err != nil || !unconfirmed {
		return err
	}
	return errreason.HoldsUnconfirmed.Errorf("%w: the vault was restored and may have lost legal holds, so it destroys nothing; "+
		`place them again, and run "%w"`, base.ErrDenied, notice.Run("graven hold confirm --vault %s", shellword.Quote(v.ledger.Name)))
}

// refuseUnconfirmed refuses a shred, a disposal, the removal of the vault, and the deletion of a version through S3.
func (c *committer) refuseUnconfirmed(r *Request) error {
	hides := func(op record.Op) bool { return op.Space == record.SpaceHidden && op.Kind == record.OpPut }
	if retain.Destroys(r.Ops) || slices.ContainsFunc(r.Ops, hides) {
		return c.vault.CheckHoldsConfirmed()
	}
	return nil
}
