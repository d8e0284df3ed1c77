package recovery

import (
	"cmp"
	"errors"
	"io/fs"

	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

const hostFolder = "meta/host"

// Unreadable has, for each subject, the error of a file that may exist but cannot be read.
type Unreadable struct {
	Backup, KeyBackup error // the notes on them
	Damage            error // the register of damage, and the findings of the scrub
	SigningKeys       error // which only the store's owner is meant to read
}

// UnreadableNotes says which of the other answers about a vault have taken a file for absent because it cannot be read.
func UnreadableNotes(v *vault.Vault) Unreadable {
	dir := dirOf(v)
	point := tryReading(dir, pointFile)
	_, listing := dir.ReadDir(hostFolder)
	if errors.Is(listing, fs.ErrNotExist) {
		listing = nil
	}
	return Unreadable{
		Backup: cmp.Or(point, tryReading(dir, backupFile)), KeyBackup: cmp.Or(point, tryReading(dir, keysFile)),
		Damage: cmp.Or(listing, tryReading(dir, scrub.ScrubFile)), SigningKeys: tryReading(dir, vaultdir.LogKey),
	}
}

func tryReading(dir fsx.Dir, name string) error {
	_, err := load[struct{}](dir, name)
	return exceptGarbled(err)
}

// exceptGarbled drops the error for a note that was read, but not understood. It is as good as lost, and is written again.
func exceptGarbled(err error) error {
	if errors.Is(err, errGarbled) {
		return nil
	}
	return err
}
