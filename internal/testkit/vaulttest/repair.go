package vaulttest

import (
	"context"
	"errors"
	"path"
	"slices"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/repair"
	"graven/internal/storage/fsx"
)

// FilesUnder lists the files of a folder of a disk.
func FilesUnder(t testing.TB, d fsx.Disk, folder string) (names []string) {
	t.Helper()
	entries, err := d.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if name := path.Join(folder, e.Name); e.Dir {
			names = append(names, FilesUnder(t, d, name)...)
		} else {
			names = append(names, name)
		}
	}
	return names
}

// Hurt flips a bit in the middle of a file.
func Hurt(t testing.TB, d fsx.Disk, name string) {
	t.Helper()
	HurtAt(t, d, name, int64(len(ReadAll(d, name))/2))
}

// HurtAt flips a bit of a file.
func HurtAt(t testing.TB, d fsx.Disk, name string, off int64) {
	t.Helper()
	f, err := d.Open(name, fsx.ReadWrite)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 1)
	if _, err = f.ReadAt(b, off); err == nil {
		b[0] ^= 4
		_, err = f.WriteAt(b, off)
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

func Repair(d fsx.Disk, from fsx.Disk) (*repair.Report, error) {
	store, err := Open(context.Background(), ScriptHost(d, 7), ScriptOptions())
	if err != nil {
		return nil, err
	}
	r, err := repair.Run(context.Background(), store, "main", from, repair.Options{})
	return r, errors.Join(err, store.Close())
}

// Repairable is a vault and a backup of it that is a little older.
func Repairable(t testing.TB) *fsx.Mem {
	mem := fsx.NewMem()
	Folders(t, mem, "s", "b")
	s := BackedUpVault(t, fsx.Under(mem, "s"))
	s.Backup(fsx.Under(mem, "b"), backup.Options{})
	s.Group(Put("later", "than the backup"))
	s.Close()
	return mem
}

const MainVault = "vaults/main"

// Remove takes files of the vault away.
func Remove(t testing.TB, d fsx.Disk, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := d.Remove(MainVault + "/" + name); err != nil {
			t.Fatal(err)
		}
	}
}

// LastLog is the newest log file of a vault.
func LastLog(t testing.TB, d fsx.Disk) string {
	t.Helper()
	names := FilesUnder(t, fsx.Under(d, MainVault), "log")
	names = slices.DeleteFunc(names, func(n string) bool { return n == "log/current" })
	return names[len(names)-1]
}

// Extend puts bytes behind a file of the vault.
func Extend(t *testing.T, d fsx.Disk, name string, b []byte) {
	RewriteFile(t, d, MainVault+"/"+name, append(ReadAll(d, MainVault+"/"+name), b...))
}
