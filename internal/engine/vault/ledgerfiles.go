package vault

import (
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
)

// LedgerFile opens a log file, a block, the checkpoint or the authority by its name in the vault's folder, for a
// repair on another machine. Nothing is verified. Any other name is [base.ErrNotFound]. The caller closes the file.
func (v *Vault) LedgerFile(name string) (f fsx.File, size int64, err error) {
	return vaultdir.LedgerFile(v.ledger.Dir, name)
}

// LedgerFolder lists the files of [Vault.LedgerFile] in a folder. The names of folders end in a slash.
func (v *Vault) LedgerFolder(name string) (names []string, err error) {
	return vaultdir.LedgerFolder(v.ledger.Dir, name)
}
