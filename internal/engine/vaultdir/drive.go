package vaultdir

import (
	"fmt"
	"runtime"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/util/drive"
)

// FirstForeign returns the first entry that keeps a folder from counting as empty.
func FirstForeign(entries []fsx.Entry) (name string, found bool) {
	i := slices.IndexFunc(entries, func(e fsx.Entry) bool { return !drive.IsSystemEntry(e.Name) })
	if i < 0 {
		return "", false
	}
	return entries[i].Name, true
}

// FitToSign refuses to sign for a vault on a file system without hard links. Those are
// the file systems without a journal and without permissions. A power cut can take back
// what was synced, and the vault would then sign a second history.
func FitToSign(disk fsx.Disk) error {
	if fsx.HasLinks(disk, LockFile) {
		return nil
	}
	if runtime.GOOS == "windows" {
		return fmt.Errorf("%w: Graven does not sign for a local vault on Windows, because a power cut could undo records that it has signed; write to a server with --server URL; this machine can read, check and back up a store", base.ErrReadOnly)
	}
	return fmt.Errorf("%w: %w (exFAT, FAT and some network shares are like that), so it cannot be trusted with signing keys and new records; keep the store on a file system such as ext4, XFS or btrfs; this disk can hold backups and mirrors", base.ErrReadOnly, fsx.ErrNoLinks)
}
