package main

import (
	"testing"

	"graven/cmd/graven/internal/cli"
)

// TestTempDirInStore checks that temporary files which a killed process left in
// the store's directory do not stop init or check.
func TestTempDirInStore(t *testing.T) {
	store := t.TempDir()
	t.Setenv("TMPDIR", store+"/")
	t.Setenv("GRAVEN_STORE", store)
	if _, err := cli.MakeTempDir("graven-demo-"); err != nil {
		t.Fatal(err)
	}
	f, err := cli.MakeTempFile("graven-")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	mustRun(t, store, "init")
	mustRun(t, store, "check")
}
