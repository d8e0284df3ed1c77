package check

import (
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/maintenance/retentionadmin"
)

// Warnings returns what needs an operator's attention: a clock that is wrong or unconfirmed, data keys without a
// backup, and half of any limit that the vault can grow into.
func Warnings(v *vault.Vault) []notice.Notice {
	w := v.View()
	warnings := slices.Concat(retentionadmin.New(v).Warnings(), CapacityWarnings(v.Ledger()), w.Policy().CapacityWarnings(), w.Authority().CapacityWarnings())
	if v.RefusesDefaultLocks() {
		warnings = append(warnings, notice.Writes.Of(`puts are refused, because the policy refuses the unsigned locks of the default retention; run "`, notice.Run("graven policy set --others allow"), `"`))
	}
	if v.Removed() {
		warnings = append(warnings, notice.Writes.Of("this copy has the record of the vault's removal; it can be read and proven, but accepts no write, even if it is adopted"))
	}
	return warnings
}

// CapacityWarnings warns once a vault has half of the files that a backup can hold. Every other limit on its files is higher.
func CapacityWarnings(l *ledger.Ledger) []notice.Notice {
	return capacityWarnings(l.Blocks.SealedCount() + uint64(l.Journal.Files()))
}

func capacityWarnings(files uint64) []notice.Notice {
	if files < vaultdir.MaxBackupFiles/2 {
		return nil
	}
	return []notice.Notice{notice.Capacity.Sprintf("the vault has %d blocks and log files, and no backup or archive of it is possible beyond %d; "+
		"each large value is a block, and so is each that was disposed of; plan to write to a new vault before then", files, vaultdir.MaxBackupFiles)}
}
