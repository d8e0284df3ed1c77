package vaultdir

import (
	"errors"
	"io/fs"

	"graven/internal/storage/fsx"
)

// VaultInfo is what the files of a vault say about it. Nothing in it is verified.
type VaultInfo struct {
	ID         string // empty if the first record cannot be read
	Name       string // in the first record; a mirror may have another name in its store
	Restored   bool   // it must be adopted before it can be written
	Mirror     bool
	Keys       bool  // the log's signing key is in the vault's folder
	LogBytes   int64 // on disk
	BlockBytes int64 // on disk
}

// DescribeVault is [store.Store.Describe] for any copy of a vault's folder, such as a backup.
func DescribeVault(disk fsx.Disk) VaultInfo {
	info, dir := IdentifyVault(disk), fsx.NewDir(disk, nil)
	info.LogBytes, info.BlockBytes = SizeBelow(dir, "log"), SizeBelow(dir, "blocks")
	return info
}

// IdentifyVault is [DescribeVault] without the sizes, which take a look at every block.
func IdentifyVault(disk fsx.Disk) (info VaultInfo) {
	dir := fsx.NewDir(disk, nil)
	if g, err := ReadGenesis(dir); err == nil {
		info.ID, info.Name = g.Vault.String(), g.Name
	}
	mirror, _ := ReadMirror(dir)
	info.Mirror = mirror != ""
	_, info.Restored, _ = ReadRestored(dir)
	_, err := dir.Stat(LogKey)
	info.Keys = !errors.Is(err, fs.ErrNotExist)
	return info
}
