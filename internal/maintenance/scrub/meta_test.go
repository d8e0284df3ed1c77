package scrub_test

import (
	"bytes"
	"testing"

	"graven/internal/testkit/vaulttest"
)

func TestScrubCreatesLogCurrentWithoutAFinding(t *testing.T) {
	const file = "vaults/main/log/current"
	disk, _ := vaulttest.Settled(t, 3)
	store, v := vaulttest.OpenScrubbed(t, disk, vaulttest.NewScriptClock(), vaulttest.ScriptOptions())
	defer store.Close()
	want := vaulttest.ReadAll(disk, file)
	if err := disk.Remove(file); err != nil {
		t.Fatal(err)
	}
	if found := vaulttest.ScrubOnce(t, v); len(found) > 0 {
		t.Errorf("the scrub has found %v", found)
	}
	if got := vaulttest.ReadAll(disk, file); !bytes.Equal(got, want) {
		t.Errorf("the file has %q, expected %q", got, want)
	}
}
