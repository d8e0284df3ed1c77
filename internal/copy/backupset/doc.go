// Package backupset keeps the backups of several vaults in one folder.
//
// The folder itself is the backup of one vault, exactly as [backup.Run] writes it, so every
// tool that reads such a backup keeps working. Each other vault is a backup of the same kind in a
// subfolder. A list names them all:
//
//	backup.txt, log/, blocks/, …    the first vault
//	other-vaults/finance/           backup.txt, log/, blocks/, …
//	vaults.txt                      the list
//
// A vault is added to the list before its first byte is copied. So after an interruption, or when a
// subfolder is lost, a restore finds a listed vault without a backup and reports it. A folder with only
// one vault has no list. The subfolder is not called vaults, because that would make the backup a store.
//
//	folder, err := backupset.Begin(store, dir, names, names)
//	defer folder.Close()
//	for _, name := range names {
//		report, err := indir.Backup(ctx, store, name, folder.Dir(name), backup.Options{})
//	}
//
// docs/format.md specifies the list.
package backupset
