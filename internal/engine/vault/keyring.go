package vault

import (
	"context"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
)

// Keyring holds the data keys of a vault on this machine. It is not part of the ledger, so backups and mirrors of the
// ledger lack it. Losing it loses the encrypted values.
type Keyring struct{ vault *Vault }

// Keyring returns the vault's keyring, which is created with its first encrypted class.
func (v *Vault) Keyring() *Keyring { return &Keyring{v} }

// Describe counts the files of the keyring and lists its backups.
func (k *Keyring) Describe() (retention.Keyring, error) {
	return k.vault.ledger.DataKeys.Describe()
}

// Restore reads a copy of a keyring that uses no recovery key. It adds the files that the keyring lacks, or that are damaged
// in it, and returns their number. Keys that the ledger has shredded are left out. It also works on a restored vault and on
// a mirror. No other process may be writing the vault. The warnings of the vault name shred marks of the backup that were refused.
func (k *Keyring) Restore(ctx context.Context, from fsx.Disk, name string) (added int, err error) {
	return k.vault.ledger.DataKeys.Restore(ctx, from, name, k.vault.ledger.Host.Now())
}

// TakeOver makes this copy of the vault the owner of the backup with that name, at the next backup to it. Other copies are
// then refused with [base.ErrConflict]. Until then, a vault that was restored or copied can add keys to the backup of its
// original, but none of its shreds reaches it. Never call it on a test copy.
func (k *Keyring) TakeOver(name string) {
	k.vault.ledger.DataKeys.TakeOver(name)
}

// ForgetBackup records that a backup was destroyed, so that erasure reports no longer list it as pending.
func (k *Keyring) ForgetBackup(name string) error {
	return k.vault.ledger.DataKeys.ForgetBackup(name)
}

// Rotate wraps all data keys under a new master key. From then on external protects it, as [base.Options.MasterKey] does;
// if that is nil, [base.Options.SealKey] does. Old disk sectors and old backups of the keyring become unreadable once what
// protected the old master key is destroyed.
func (k *Keyring) Rotate(external func(vault record.VaultID) ([32]byte, error)) error {
	if err := k.vault.Writable(); err != nil {
		return err
	}
	return k.RotateOffline(external)
}

// RotateOffline is [Keyring.Rotate] for a vault that was opened for reading, such as a mirror or that of a stopped
// cluster node. The caller must keep all other writers out, for example by opening the store for writing first.
func (k *Keyring) RotateOffline(external func(vault record.VaultID) ([32]byte, error)) error {
	if err := k.vault.ledger.DataKeys.FinishShreds(); err != nil {
		return err
	}
	return k.vault.ledger.DataKeys.Rotate(external)
}

// Pseudonym returns the keyed hash that stands for a data subject in the ledger. It writes nothing. The error is
// [base.ErrNotFound] if the vault has no encrypted class.
func (k *Keyring) Pseudonym(subject string) (string, error) {
	return k.vault.ledger.DataKeys.Pseudonym(subject)
}
