package backup

import (
	"errors"
	"io/fs"
	"strings"

	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
)

// Info is what the manifest of a backup says. Only a restore verifies it.
type Info struct {
	Vault       string // name
	ID          string
	Files       int    // without the manifest
	Bytes       int64  // of these files
	SealedBytes int64  // of the sealed blocks among them, which a later backup does not copy again
	Size        uint64 // records
	Keys        bool   // the log's signing key is among the files
}

// Describe reads the manifest of a backup in a folder. The error matches [base.ErrNotFound] if there
// is no manifest, and [base.ErrDamaged] if it is damaged or the first backup did not finish.
func Describe(disk fsx.Disk) (Info, error) {
	f, err := fsx.NewDir(disk, nil).Open(ManifestFile)
	if errors.Is(err, fs.ErrNotExist) {
		return Info{}, ErrNoBackup
	}
	if err != nil {
		return Info{}, err
	}
	defer f.Close()
	m, err := ReadSavedManifest(f)
	if err != nil {
		return Info{}, err
	}
	return m.info(), nil
}

func (m *Manifest) info() Info {
	info := Info{Vault: m.name, ID: m.vault.String(), Files: len(m.Files), Size: m.head.Size}
	_, info.Keys = m.File(vaultdir.LogKey)
	for _, f := range m.Files {
		info.Bytes += f.Size
		if f.Name == "" || strings.HasPrefix(f.Name, "blocks/sealed/") {
			info.SealedBytes += f.Size
		}
	}
	return info
}
