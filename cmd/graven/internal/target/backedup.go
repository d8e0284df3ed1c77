package target

import (
	"errors"
	"fmt"
	"path/filepath"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client/logstate"
	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/platform"
	"graven/internal/util/private"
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

// NoteBackedUp is [recovery.NoteBackedUp]. where is a directory, a bucket, or empty. A read-only store gets no note.
func NoteBackedUp(a *cli.App, vaults []string, where string, anew bool) {
	folder, isDir := recovery.Folder{Path: where}, where != "" && !archive.IsURL(where)
	if isDir {
		folder.Path, _ = filepath.Abs(where)
		folder.Device, _ = platform.Device(where)
	}
	_ = withNoteOfBackups(a, isDir, func(disk fsx.Disk) error {
		if a.Conf.Server != "" { // the state folder serves several servers
			return recovery.NoteBackedUp(disk, nil, folder, anew)
		}
		return recovery.NoteBackedUp(disk, vaults, folder.By(disk), anew)
	})
}

// TestCopyAdvice completes [keybackup.ErrTestCopy] for a place. command is the backup that can take that place over.
func TestCopyAdvice(err error, place string, command notice.Notice) error {
	if !errors.Is(err, keybackup.ErrTestCopy) {
		return err
	}
	only := "Only if this is the store in service, run: "
	if errors.Is(err, keybackup.ErrInPlace) {
		only = "Only if this store replaces that copy, move or delete that copy's store first, and then run: "
	}
	return cli.WithHint(fmt.Errorf("%s: %w", place, err), "Nothing was changed. A test copy needs backups of its own. "+only, notice.Run("%s --take-over", command))
}

// RefuseEmptyMount is for a folder without a backup. It refuses to begin again where there was one, unless that was
// evidently deleted. command is the user's, without its folder.
func RefuseEmptyMount(note recovery.BackedUp, command notice.Notice, dir string) error {
	if !keybackup.MayBeUnmounted(note, dir) {
		return nil
	}
	return EmptyMount(command, dir)
}

// EmptyMount is the refusal of [RefuseEmptyMount].
func EmptyMount(command notice.Notice, dir string) error {
	return cli.WithHint(fmt.Errorf("%w: %s %w", base.ErrUnavailable, dir, archive.ErrGone),
		"Mount its disk. To start a new backup there, run: ", notice.Run("%s %s --take-over", command, cli.Quote(cli.OneLine(dir))))
}
