package vaulttest

import (
	"testing"

	"graven/internal/fsx"
)

// Extend puts bytes behind a file of the vault.
func Extend(t *testing.T, d fsx.Disk, name string, b []byte) {
	RewriteFile(t, d, MainVault+"/"+name, append(ReadAll(d, MainVault+"/"+name), b...))
}
