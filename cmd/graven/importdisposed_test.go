package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

// "Unchanged" would tell the user that the vault still has the file.
func TestImportSkipsADisposedFile(t *testing.T) {
	t.Parallel()
	store, folder := filepath.Join(t.TempDir(), "store"), t.TempDir()
	file := filepath.Join(folder, "letter")
	cli.Must(os.WriteFile(file, []byte("a letter"), 0o600))
	mustRun(t, store, "init")
	mustRun(t, store, "import", folder, "--prefix", "d/")
	mustRun(t, store, "dispose", "--version", "d/letter@1", "--reason", "a request")
	if said, code := tryRun(t, store, "import", folder, "--prefix", "d/"); code != cli.ExitOK || !strings.Contains(said, "0 unchanged, 1 skipped") {
		t.Errorf("exit code %d: %s", code, said)
	}
}
