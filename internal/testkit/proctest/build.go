//go:build unix

package proctest

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Program returns the path of graven, built from the current source. The file is removed when the test ends.
func Program(t testing.TB) string {
	t.Helper()
	program, err := Build(t.TempDir())
	must(t, err)
	return program
}

// Build puts graven into dir and returns its path. The program is linked once for all test packages, because
// "go run" keeps it in Go's build cache, which "go build" does not.
func Build(dir string) (string, error) {
	root, err := openSource()
	if err != nil {
		return "", err
	}
	// Packages that start together wait for one link.
	lock, err := os.Open(filepath.Join(root, "cmd", "graven"))
	if err != nil {
		return "", err
	}
	defer lock.Close()
	_ = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX) // without the lock, each links for itself
	program := filepath.Join(dir, "graven")
	_, err = goCommand(root, "run", "-exec", "cp", "./cmd/graven", program)
	return program, err
}

// Edit replaces the only occurrence of Old in File, whose path is relative to the repository.
type Edit struct{ File, Old, New string }

// Variant is like [Program], but compiles edited copies of some files. Each edit must name a different file.
func Variant(t testing.TB, edits ...Edit) string {
	t.Helper()
	if len(edits) == 0 {
		return Program(t)
	}
	root, err := openSource()
	must(t, err)
	dir, replace := t.TempDir(), map[string]string{}
	for i, e := range edits {
		original := filepath.Join(root, e.File)
		text, err := os.ReadFile(original)
		must(t, err)
		if n := strings.Count(string(text), e.Old); n != 1 {
			t.Fatalf("%s has %q %d times, expected once", e.File, e.Old, n)
		}
		replace[original] = filepath.Join(dir, fmt.Sprint(i, ".go"))
		must(t, os.WriteFile(replace[original], []byte(strings.Replace(string(text), e.Old, e.New, 1)), 0o600))
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "graven")
	must(t, os.WriteFile(overlay, text, 0o600))
	_, err = goCommand(root, "build", "-ldflags=-s -w", "-overlay", overlay, "-o", program, "./cmd/graven")
	must(t, err)
	return program
}

// openSource returns the repository's root, also for a test in a nested module.
//
// The go command reuses a cached test result until something that the test process opened
// changes. Opening the source folders and embedded files makes a change to the command run the test again.
var openSource = sync.OnceValues(func() (root string, err error) {
	if root, err = goCommand("", "list", "-m", "-f", "{{.Dir}}", "graven"); err != nil {
		return "", err
	}
	const sources = `{{if not .Standard}}{{.Dir}}{{range .EmbedFiles}}{{printf "\n%s/%s" $.Dir .}}{{end}}{{end}}`
	names, err := goCommand(root, "list", "-deps", "-f", sources, "./cmd/graven")
	for name := range strings.Lines(names) {
		f, err := os.Open(strings.TrimSuffix(name, "\n"))
		if err != nil {
			return "", err
		}
		f.Close()
	}
	return root, err
})

func goCommand(dir string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
