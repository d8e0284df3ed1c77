package vaulttest

import (
	"slices"
	"testing"

	"graven/internal/fsx"
)

const MainVault = "vaults/main"

// Remove takes files of the vault away.
func Remove(t testing.TB, d fsx.Disk, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := d.Remove(MainVault + "/" + name); err != nil {
			t.Fatal(err)
		}
	}
}

// LastLog is the newest log file of a vault.
func LastLog(t testing.TB, d fsx.Disk) string {
	t.Helper()
	names := FilesUnder(t, fsx.Under(d, MainVault), "log")
	names = slices.DeleteFunc(names, func(n string) bool { return n == "log/current" })
	return names[len(names)-1]
}
