//go:build unix

package local_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/indir"
	"graven/internal/engine/base"
	"graven/internal/local"
)

// openBits returns what the modes of a folder and of all in it allow to other users.
func openBits(t *testing.T, dir string) (bits fs.FileMode) {
	t.Helper()
	err := filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		info, failed := os.Lstat(name)
		if failed == nil {
			bits |= info.Mode() & 0o077
		}
		return errors.Join(err, failed)
	})
	if err != nil {
		t.Fatal(err)
	}
	return bits
}

func TestStoresAndBackupsArePrivateUnlessPreparedForAGroup(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022)) // so it is not parallel
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(errors.Join(os.Mkdir(in("empty"), 0o755), os.Mkdir(in("group"), 0o750)))
	for _, name := range []string{"new", "empty", "group"} {
		s, err := local.Create(t.Context(), in(name), base.CreateOptions{}, base.Options{})
		must(err)
		_, err = indir.Backup(t.Context(), s, "main", in(name+"-backup"), backup.Options{})
		must(errors.Join(err, s.Close()))
	}
	s, err := local.OpenForRestore(t.Context(), in("restored"), base.Options{})
	must(err)
	_, err = indir.Restore(t.Context(), s, in("group-backup"), backup.RestoreOptions{})
	must(errors.Join(err, s.Close()))
	s, err = local.OpenForSync(t.Context(), in("mirror"), base.Options{})
	must(err)
	must(s.Close())
	for _, name := range []string{"new", "empty", "new-backup", "group-backup", "restored", "mirror"} {
		if bits := openBits(t, in(name)); bits != 0 {
			t.Errorf("%s allows %v", name, bits)
		}
	}
	if bits := openBits(t, in("group/vaults/main/checkpoint")); bits&0o040 == 0 {
		t.Errorf("the group cannot read its store: %v", bits)
	}
}
