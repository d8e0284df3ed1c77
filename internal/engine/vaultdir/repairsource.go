package vaultdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
)

// ledgerPaths are the files that a repair takes from a copy, and the folders above them. No
// signing key is among them, and no value that waits for its transaction.
var ledgerPaths = []string{
	"checkpoint", "log", "log/log-*.jsonl", "meta/authority/*",
	"blocks/open", "blocks/open/*.blk", "blocks/sealed", "blocks/sealed/*", "blocks/sealed/*/*.blk", "blocks/healed", "blocks/healed/*", "blocks/healed/*/*",
	"blocks/disposed", "blocks/disposed/*.stub",
}

func ofLedger(name string) bool {
	return fs.ValidPath(name) && slices.ContainsFunc(ledgerPaths, func(pattern string) bool {
		is, _ := path.Match(pattern, name)
		return is
	})
}

// LedgerFile opens a file of log or blocks, the checkpoint or the authority by its name in the vault's
// folder, for [repair.Run] on another machine. Nothing in it is verified: a repair does that
// itself, and can use what is sound of a damaged file. Other names are [base.ErrNotFound]. Close it after use.
func LedgerFile(dir fsx.Dir, name string) (f fsx.File, size int64, err error) {
	if err = fs.ErrNotExist; ofLedger(name) {
		f, err = dir.Open(name)
	}
	if err != nil {
		return nil, 0, noLedgerPath(name, err)
	}
	if size, err = f.Size(); err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}

// LedgerFolder lists such files in a folder, and folders with a slash behind their names.
func LedgerFolder(dir fsx.Dir, name string) (names []string, err error) {
	if !ofLedger(name) {
		return nil, noLedgerPath(name, fs.ErrNotExist)
	}
	entries, err := dir.ReadDir(name)
	for _, e := range entries {
		switch {
		case !ofLedger(name + "/" + e.Name):
		case e.Dir:
			names = append(names, e.Name+"/")
		default:
			names = append(names, e.Name)
		}
	}
	return names, noLedgerPath(name, err)
}

func noLedgerPath(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fsx.ErrNotRegular) || errors.Is(err, fsx.ErrNotFolder) {
		return fmt.Errorf("%q: %w among the files of log and blocks", name, base.ErrNotFound)
	}
	return err
}
