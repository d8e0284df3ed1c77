package target

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/internal/fsx"
	"graven/internal/fsx/osfs"
	"graven/internal/fsx/private"
	"graven/internal/service/archive"
	"graven/internal/service/keybackup"
	"graven/internal/service/keybackup/recovery"
	"graven/internal/service/logstate"
	"graven/internal/util/platform"
)

// This file remembers what was backed up where, so that a missing disk or vault is not taken for a new start.

// withNoteOfBackups calls fn with the folder of that note: the store, or with --server the client's state folder.
func withNoteOfBackups(a *cli.App, create bool, fn func(fsx.Disk) error) (err error) {
	dir := a.Conf.Store
	if a.Conf.Server != "" {
		if dir, err = logstate.Home(a.Conf.Env.Get); err == nil && create {
			err = private.MkdirAll(dir)
		}
		if err != nil {
			return err
		}
	}
	disk, err := osfs.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(fn(disk), disk.Close())
}

// BackedUp returns the note. It is empty for a user who cannot read it, and who can still work on the vaults.
func BackedUp(a *cli.App) (note recovery.BackedUp) {
	_ = withNoteOfBackups(a, false, func(disk fsx.Disk) (err error) {
		note, err = recovery.ReadBackedUp(disk)
		return err
	})
	return note
}

// NoteBackedUp is [recovery.NoteBackedUp]. dir is empty for a backup that is no folder. A read-only store gets no note.
func NoteBackedUp(a *cli.App, vaults []string, dir string, anew bool) {
	var folder recovery.Folder
	if dir != "" {
		folder.Path, _ = filepath.Abs(dir)
		folder.Device, _ = platform.Device(dir)
	}
	if a.Conf.Server != "" { // the state folder serves several servers
		vaults = nil
	} else {
		folder.Store, _ = filepath.Abs(a.Conf.Store)
	}
	_ = withNoteOfBackups(a, dir != "", func(disk fsx.Disk) error { return recovery.NoteBackedUp(disk, vaults, folder, anew) })
}

// RefuseEmptyMount is for a folder without a backup. It refuses to begin again where there was one, unless that was
// evidently deleted. command is the user's, without its folder.
func RefuseEmptyMount(note recovery.BackedUp, command, dir string) error {
	if folder, known := note.Find(dir); !known || wasDeleted(folder) {
		return nil
	}
	return cli.WithHint(fmt.Errorf("%w: %s %w", graven.ErrUnavailable, dir, archive.ErrGone),
		"Mount its disk. To start a new backup there, run: "+command+" "+cli.Quote(cli.OneLine(dir))+" --take-over")
}

// wasDeleted reports whether a folder is gone from a parent that has other entries, and is still on the same disk.
func wasDeleted(f recovery.Folder) bool {
	if _, err := os.Lstat(f.Path); err == nil {
		return false
	}
	device, err := platform.Device(filepath.Dir(f.Path))
	return err == nil && device == f.Device && keybackup.HasUsersFiles(filepath.Dir(f.Path))
}
