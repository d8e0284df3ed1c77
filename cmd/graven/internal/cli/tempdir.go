package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"graven/internal/util/private"
)

// MakeTempDir creates a directory in $TMPDIR, whose name starts with prefix.
func MakeTempDir(prefix string) (string, error) {
	dir, err := os.MkdirTemp("", tempPrefix(prefix))
	return dir, explainTempError(err)
}

// MakeTempFile creates a file in $TMPDIR, whose name starts with prefix. It can be removed while it is open.
func MakeTempFile(prefix string) (*os.File, error) {
	f, err := private.CreateTemp("", tempPrefix(prefix))
	return f, explainTempError(err)
}

// tempPrefix hides temporary names when $TMPDIR is the store's own directory, as
// it is in the container image. A killed process can leave such a name behind, and
// init and restore accept only a directory whose other entries are all hidden.
func tempPrefix(prefix string) string {
	if filepath.Clean(os.TempDir()) == filepath.Clean(os.Getenv("GRAVEN_STORE")) {
		return "." + prefix
	}
	return prefix
}

func explainTempError(err error) error {
	if err == nil {
		return nil
	}
	variable := "TMPDIR"
	if runtime.GOOS == "windows" {
		variable = "TMP"
	}
	return fmt.Errorf("cannot create temporary files in %s; set %s to a writable directory: %w", os.TempDir(), variable, err)
}
