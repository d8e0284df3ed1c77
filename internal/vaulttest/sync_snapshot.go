package vaulttest

import (
	"fmt"
	"testing"

	"graven/internal/fsx"
)

// Settle lets what follows behind the acknowledgements happen.
func (s *Script) Settle() {
	s.T.Helper()
	if err := s.Vault.Publisher().Settle(); err != nil {
		s.T.Fatal(err)
	}
}

// SameBlocks compares the sealed blocks of two vaults.
func SameBlocks(t *testing.T, from, to fsx.Disk) {
	t.Helper()
	const folder = "vaults/main/blocks/sealed"
	if want, got := fmt.Sprint(FilesBelow(t, from, folder)), fmt.Sprint(FilesBelow(t, to, folder)); want != got {
		t.Errorf("the source has the blocks %s, the mirror %s", want, got)
	}
}
