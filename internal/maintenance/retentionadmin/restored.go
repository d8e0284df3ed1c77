package retentionadmin

import (
	"cmp"
	"context"
	"fmt"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/retention"
)

// ConfirmHolds implements [retention.Recoverer].
func (a *Admin) ConfirmHolds(ctx context.Context, by retention.Change) (uint64, error) {
	f := a.newFacts(by)
	f.Tx = vault.Tx{Actor: f.Actor, ID: f.ID, Sign: f.Sign} // the key is no fact, and must not switch retention on
	f.In(record.SpaceSystem)
	f.note(retain.ConfirmedKey(a.vault.View().Epoch()), retain.Note{Reason: by.Reason}, nil)
	return a.commit(ctx, f)
}

const unconfirmedWarning = `the vault was restored and may have lost legal holds, so it destroys nothing; ` +
	`check "graven hold list", place the lost holds again, and run "graven hold confirm"`

// restoreWarnings returns what remains to be done after a restore.
func (a *Admin) restoreWarnings(w *ledger.View, facts *ledger.Retention) (warnings []string) {
	if facts == nil || a.vault.Mirror() != "" {
		return nil
	}
	if n, err := a.countAbsent(); err != nil {
		warnings = append(warnings, fmt.Sprintf("the keyring cannot be compared with the ledger: %v", err))
	} else if n > 0 {
		warnings = append(warnings, fmt.Sprintf(`the keyring lacks %d of the data keys that the ledger uses, so their values cannot be read; see "graven keyring status"`, n))
	}
	if _, n, _ := a.countUnrecorded(); n > 0 { // other warnings report a keyring that fails
		warnings = append(warnings, fmt.Sprintf(`%d of the data keys that this ledger keeps were shredded without its record, so their values are missing; see "graven keyring status"`, n))
	}
	if n, err := a.countErasedLater(); err != nil {
		warnings = append(warnings, fmt.Sprintf("the keyring's shreds cannot be compared with the ledger: %v", err))
	} else if n > 0 {
		warnings = append(warnings, fmt.Sprintf(`records that this ledger lacks have shredded %d of its data keys, so clients cannot verify those erasures; `+
			`run "graven keyring write-off --reason TEXT" once the vault is writable`, n))
	}
	return append(warnings, HoldWarnings(w)...)
}

// HoldWarnings returns the warning that reports have between a restore and the confirmation of its holds.
func HoldWarnings(w *ledger.View) []string {
	unconfirmed, err := vault.HoldsUnconfirmed(w)
	_, unadopted, markErr := vaultdir.ReadRestored(w.Ledger().Dir)
	switch err = cmp.Or(err, markErr); {
	case err != nil:
		return []string{fmt.Sprintf("it is unknown whether a restore has lost legal holds: %v", err)}
	case unadopted:
		return []string{unconfirmedWarning + " once the vault is adopted"}
	case unconfirmed:
		return []string{unconfirmedWarning}
	}
	return nil
}
