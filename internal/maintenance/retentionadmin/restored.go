package retentionadmin

import (
	"cmp"
	"context"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// ConfirmHolds implements [retention.Administrator].
func (a *Admin) ConfirmHolds(ctx context.Context, by retention.Change) (uint64, error) {
	f := a.newFacts(by)
	f.Tx = vault.Tx{Actor: f.Actor, ID: f.ID, Sign: f.Sign} // the key is no fact, and must not switch retention on
	f.In(record.SpaceSystem)
	f.note(retain.ConfirmedKey(a.vault.View().Epoch()), retain.Note{Reason: by.Reason}, nil)
	return a.commit(ctx, f)
}

var unconfirmedWarning = notice.Holds.Of("the vault was restored and may have lost legal holds, so it destroys nothing; "+
	`check "`, notice.Run("graven hold list"), `", place the lost holds again, and run "`, notice.Run("graven hold confirm"), `"`)

// restoreWarnings returns what remains to be done after a restore.
func (a *Admin) restoreWarnings(w *ledger.View, facts *ledger.Retention) (warnings []notice.Notice) {
	if facts == nil || a.vault.Mirror() != "" {
		return nil
	}
	if n, err := a.countAbsent(); err != nil {
		warnings = append(warnings, notice.Keyring.Sprintf("the keyring cannot be compared with the ledger: %v", err))
	} else if n > 0 {
		warnings = append(warnings, notice.Keyring.Sprintf(`the keyring lacks %d of the data keys that the ledger uses, so their values cannot be read; see "%s"`, n, notice.Run("graven keyring status")))
	}
	if _, n, _ := a.countUnrecorded(); n > 0 { // other warnings report a keyring that fails
		warnings = append(warnings, notice.Keyring.Sprintf(`%d of the data keys that this ledger keeps were shredded without its record, so their values are missing; see "%s"`, n, notice.Run("graven keyring status")))
	}
	if n, err := a.countErasedLater(); err != nil {
		warnings = append(warnings, notice.Keyring.Sprintf("the keyring's shreds cannot be compared with the ledger: %v", err))
	} else if n > 0 {
		warnings = append(warnings, notice.Keyring.Sprintf("records that this ledger lacks have shredded %d of its data keys, so clients cannot verify those erasures; "+
			`run "%s" once the vault is writable`, n, notice.Run("graven keyring write-off --reason TEXT")))
	}
	return append(warnings, HoldWarnings(w)...)
}

// HoldWarnings returns the warning that reports have between a restore and the confirmation of its holds.
func HoldWarnings(w *ledger.View) []notice.Notice {
	unconfirmed, err := vault.HoldsUnconfirmed(w)
	_, unadopted, markErr := vaultdir.ReadRestored(w.Ledger().Dir)
	switch err = cmp.Or(err, markErr); {
	case err != nil:
		return []notice.Notice{notice.Holds.Sprintf("it is unknown whether a restore has lost legal holds: %v", err)}
	case unadopted:
		return []notice.Notice{notice.Of(unconfirmedWarning, " once the vault is adopted")}
	case unconfirmed:
		return []notice.Notice{unconfirmedWarning}
	}
	return nil
}
