package graven

import (
	"errors"
	"io/fs"
	"strings"

	"graven/internal/fsx"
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

// Describe looks at the files of a vault without opening it, so it also works on a damaged vault.
// It leaves out what it cannot read. A name that the store does not have gives the zero value.
func (s *Store) Describe(name string) VaultInfo {
	if CheckName(name) != nil {
		return VaultInfo{}
	}
	return DescribeVault(fsx.Under(s.host.Disk, vaultsName+"/"+name))
}

// DescribeVault is [Store.Describe] for any copy of a vault's folder, such as a backup.
func DescribeVault(disk fsx.Disk) VaultInfo {
	dir := fsx.NewDir(disk, nil)
	info := VaultInfo{LogBytes: sizeBelow(dir, "log"), BlockBytes: sizeBelow(dir, "blocks")}
	if g, err := readGenesis(dir); err == nil {
		info.ID, info.Name = g.Vault.String(), g.Name
	}
	mirror, _ := readMirror(dir)
	info.Mirror = mirror != ""
	_, info.Restored, _ = readRestored(dir)
	_, err := dir.Stat(logKey)
	info.Keys = !errors.Is(err, fs.ErrNotExist)
	return info
}

// BackupInfo is what the manifest of a backup says. Only a restore verifies it.
type BackupInfo struct {
	Vault       string // name
	ID          string
	Files       int   // without the manifest
	Bytes       int64 // of these files
	SealedBytes int64 // of the sealed blocks among them, which a later backup does not copy again
}

// DescribeBackup reads the manifest of a backup in a folder. The error matches [ErrNotFound] if there
// is no manifest, and [ErrDamaged] if it is damaged or the first backup did not finish.
func DescribeBackup(disk fsx.Disk) (BackupInfo, error) {
	f, err := fsx.NewDir(disk, nil).Open(manifestFile)
	if errors.Is(err, fs.ErrNotExist) {
		return BackupInfo{}, errNoBackup
	}
	if err != nil {
		return BackupInfo{}, err
	}
	defer f.Close()
	m, err := readSavedManifest(f)
	if err != nil {
		return BackupInfo{}, err
	}
	return m.info(), nil
}

func (m *manifest) info() BackupInfo {
	info := BackupInfo{Vault: m.name, ID: m.vault.String(), Files: len(m.files)}
	for _, f := range m.files {
		info.Bytes += f.size
		if f.name == "" || strings.HasPrefix(f.name, "blocks/sealed/") {
			info.SealedBytes += f.size
		}
	}
	return info
}
