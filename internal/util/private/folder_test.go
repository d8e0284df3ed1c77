//go:build unix

package private

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestFolderClosesOnlyWhatNobodyHasChosen(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		mode, want fs.FileMode // a mode of 0: it is missing
		entry      string
	}{
		"missing":             {0, 0o700, ""},
		"as mkdir leaves it":  {0o755, 0o700, ""},
		"only enterable":      {0o701, 0o700, ""},
		"a new file system":   {0o755, 0o700, "lost+found"},
		"with a hidden file":  {0o755, 0o700, ".keep"},
		"in use":              {0o755, 0o755, "vaults"},
		"for a group":         {0o750, 0o750, ""},
		"a group's, and open": {0o775 | fs.ModeSetgid, 0o770 | fs.ModeSetgid, ""},
		"shared, like /tmp":   {0o777 | fs.ModeSticky, 0o777 | fs.ModeSticky, ""},
	} {
		dir := filepath.Join(t.TempDir(), "parent", "top")
		var err error
		if c.mode != 0 {
			err = errors.Join(os.MkdirAll(filepath.Join(dir, c.entry), 0o700), os.Chmod(dir, c.mode))
		}
		if err = errors.Join(err, Folder(dir)); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(dir); err != nil || info.Mode()&^fs.ModeDir != c.want {
			t.Errorf("%s: mode %v, expected %v; %v", name, info.Mode(), c.want, err)
		}
	}
}
