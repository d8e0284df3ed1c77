package console

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"graven/internal/console/verifier"
	"graven/internal/testkit/tally"
)

// TestModules runs the tests in testdata of those scripts that use nothing of a page.
func TestModules(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		tally.Skip(t, tally.Forgeries, 0, "the console's scripts need node")
	}
	root := t.TempDir()
	if err := os.CopyFS(filepath.Join(root, "verifier"), verifier.Files); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(root, "assets", "lib")
	modules, err := fs.Sub(assets, "assets/lib")
	if err != nil {
		t.Fatal(err)
	}
	for _, files := range []fs.FS{modules, os.DirFS("testdata")} {
		if err := os.CopyFS(dir, files); err != nil {
			t.Fatal(err)
		}
	}
	// Node takes .js files for modules only under a package.json that says so.
	if err := os.WriteFile(filepath.Join(root, "package.json"), []byte(`{"type":"module"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	tests, err := filepath.Glob(filepath.Join(dir, "*.test.js"))
	if err != nil || len(tests) == 0 {
		t.Fatalf("%d tests: %v", len(tests), err)
	}
	for _, file := range tests {
		t.Run(filepath.Base(file), func(t *testing.T) {
			if out, err := exec.CommandContext(t.Context(), "node", "--test-reporter=spec", file).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		})
	}
}
