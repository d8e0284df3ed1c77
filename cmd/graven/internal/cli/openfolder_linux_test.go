package cli

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A descriptor with O_PATH refuses a change of mode even to root, as another user's file does to others.
func TestSecretGoesOnlyIntoAPrivateFile(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		mode    os.FileMode
		flag    int
		refused bool
	}{{0o604, os.O_WRONLY, false}, {0o600, unix.O_PATH, false}, {0o604, unix.O_PATH, true}} {
		name := filepath.Join(t.TempDir(), "token")
		Must(errors.Join(os.WriteFile(name, nil, 0o600), os.Chmod(name, c.mode)))
		file, err := os.OpenFile(name, c.flag, 0)
		Must(err)
		refusal := (&App{Out: file}).KeepOutputPrivate()
		info, err := file.Stat()
		Must(errors.Join(err, file.Close()))
		if errors.As(refusal, new(*UsageError)) != c.refused || !c.refused && info.Mode() != 0o600 {
			t.Errorf("%+v: the mode is %v, and the error %v", c, info.Mode(), refusal)
		}
	}
}
