package backup

import (
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
)

// CapacityWarnings warns once a vault has half of the files that a backup can hold. Every other limit on its files is higher.
func CapacityWarnings(l *ledger.Ledger) []notice.Notice {
	return capacityWarnings(l.Blocks.SealedCount() + uint64(l.Journal.Files()))
}

func capacityWarnings(files uint64) []notice.Notice {
	if files < maxBackupFiles/2 {
		return nil
	}
	return []notice.Notice{notice.Capacity.Sprintf("the vault has %d blocks and log files, and no backup or archive of it is possible beyond %d; "+
		"each large value is a block, and so is each that was disposed of; plan to write to a new vault before then", files, maxBackupFiles)}
}
