package backupset

import (
	"errors"
	"io"

	"graven/internal/storage/fsx"
)

// Accepts refuses a folder with the backup of another store, or with files that are no backup, as [Begin] would. It locks
// and writes nothing. all names every vault of the store, and must not be empty.
func Accepts(s Store, dir string, all []string) (err error) {
	f, err := Open(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := (&Writer{Folder: f}).plan(s, all, all); err != nil {
		return err
	}
	if len(f.List) > 0 {
		return nil
	}
	if err := markUnfinished(s, untilLock{f.disk}); !errors.Is(err, errAccepted) {
		return err
	}
	return nil
}

var errAccepted = errors.New("the folder is fit for a backup")

// untilLock ends a backup at its lock, which it takes after it has judged the folder and before it writes.
type untilLock struct{ fsx.Disk }

func (untilLock) Lock(string, string) (io.Closer, error) { return nil, errAccepted }
