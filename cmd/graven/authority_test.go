package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestProposalOfAnotherVault has somebody sign a proposal that has the name of a vault of no worth, and the
// id of another one. What is signed has the id alone, so that is what he must be shown.
func TestProposalOfAnotherVault(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, file, key := filepath.Join(dir, "store"), filepath.Join(dir, "p"), filepath.Join(dir, "safe.skey")
	mustRun(t, store, "init")
	mustRun(t, store, "keygen", "safe", "--out", key)
	mustRun(t, store, "policy", "set", "--class", "archive", "--propose", file)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.SplitN(string(text), "\n", 3)
	id := strings.Fields(lines[1])[1]
	lines[1] = "vault " + id + " sandbox.example/play"
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"authority", "show", file}, {"authority", "sign", file, "--sign", key}} {
		if out := mustRun(t, store, args...); !strings.Contains(out, id) {
			t.Errorf("%v does not say that it is about vault %s:\n%s", args, id, out)
		}
	}
}
