package releases_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
)

// Exit codes of the command.
const (
	exitDenied   = 4
	exitConflict = 6
)

// fixture is an unpacked archive and the binary under test.
type fixture struct {
	binary string
	dir    string
	home   string // keeps the command away from the user's own settings and state
}

type result struct {
	code           int
	stdout, stderr string
}

// exec runs the command in the fixture's folder, with store as its default store.
func (f fixture) exec(t *testing.T, store string, args ...string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), proctest.Limit)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, f.binary, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = f.dir, &stdout, &stderr
	cmd.Env = []string{"GRAVEN_STORE=" + store, "HOME=" + f.home, "TMPDIR=" + f.home, "TZ=UTC", "LC_ALL=C", "NO_COLOR=1"}
	if err := cmd.Run(); cmd.ProcessState == nil || !cmd.ProcessState.Exited() {
		t.Fatalf("graven %q: %v\n%s", args, err, &stderr)
	}
	return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// run runs the command, requires an exit code, and returns the standard output.
func (f fixture) run(t *testing.T, code int, args ...string) string {
	t.Helper()
	r := f.exec(t, "store", args...)
	if r.code != code {
		t.Fatalf("graven %q: exit code %d, expected %d\n%s", args, r.code, code, r.stderr)
	}
	return r.stdout
}

func (f fixture) read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(f.dir, name))
	must(t, err)
	return string(data)
}

// table reads a non-empty file of tab-separated columns.
func (f fixture) table(t *testing.T, name string, columns int) (rows [][]string) {
	t.Helper()
	for line := range strings.SplitSeq(strings.TrimSuffix(f.read(t, name), "\n"), "\n") {
		row := strings.Split(line, "\t")
		if len(row) != columns {
			t.Fatalf("%s: line %q has %d columns, expected %d", name, line, len(row), columns)
		}
		rows = append(rows, row)
	}
	return rows
}

// ask runs the command and compares its exit code and output with those stored under name.
func (f fixture) ask(t *testing.T, store, name string, args []string) error {
	t.Helper()
	r := f.exec(t, store, args...)
	if code := strings.TrimSpace(f.read(t, "expected/"+name+".rc")); strconv.Itoa(r.code) != code {
		return fmt.Errorf("%s: %s: exit code %d, expected %s\n%s", store, name, r.code, code, r.stderr)
	}
	if err := compareOutput(f.read(t, "expected/"+name), r.stdout); err != nil {
		return fmt.Errorf("%s: %s: %w", store, name, err)
	}
	return nil
}

// answers asks a store the questions whose names start with prefix, and returns the differences.
func (f fixture) answers(t *testing.T, store, prefix string) error {
	t.Helper()
	var results []error
	for _, row := range f.table(t, "questions", 2) {
		if strings.HasPrefix(row[0], prefix) && row[0] != "oldest-release" { // that answer is about programs, and not about the data
			results = append(results, f.ask(t, store, row[0], words(t, row[1])))
		}
	}
	if len(results) == 0 {
		t.Fatalf("no question starts with %q", prefix)
	}
	return errors.Join(results...)
}

func (f fixture) checkAnswers(t *testing.T, store, prefix string) {
	t.Helper()
	if err := f.answers(t, store, prefix); err != nil {
		t.Error(err)
	}
}

// vaults runs "graven check" on every vault of a store, and returns the failures.
func (f fixture) vaults(t *testing.T, store string) (failures error) {
	t.Helper()
	vaults, err := os.ReadDir(filepath.Join(f.dir, store, "vaults"))
	must(t, err)
	if len(vaults) == 0 {
		t.Fatalf("%s has no vault", store)
	}
	for _, vault := range vaults {
		if r := f.exec(t, store, "check", "--vault", vault.Name()); r.code != 0 {
			failures = errors.Join(failures, fmt.Errorf("%s: check of %s: exit code %d\n%s%s", store, vault.Name(), r.code, r.stdout, r.stderr))
		}
	}
	return failures
}

func (f fixture) checkVaults(t *testing.T, stores ...string) {
	t.Helper()
	for _, store := range stores {
		if err := f.vaults(t, store); err != nil {
			t.Error(err)
		}
	}
}

func (f fixture) checkValue(t *testing.T, store, key, file string) {
	t.Helper()
	if f.run(t, 0, "--store", store, "get", key) != f.read(t, file) {
		t.Errorf("%s: the value of %s differs from %s", store, key, file)
	}
}
