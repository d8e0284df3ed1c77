package store

import (
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
)

// Shutdown is what a store's files say about how a vault's last writer ended. Nothing in it is verified.
type Shutdown struct {
	Marked  bool   // a writer has left its mark, which a copy without meta/host lacks
	Clean   bool   // the writer ended cleanly, and none has added a record since
	Size    uint64 // the number of records at a clean end
	Replica bool   // the store is a cluster node's, so other nodes may have more records
}

// LastShutdown reads a vault's mark without opening the vault. For an invalid name it returns the zero value.
func (s *Store) LastShutdown(name string) Shutdown {
	if !base.VaultName.MatchString(name) {
		return Shutdown{}
	}
	dir := s.VaultDir(name)
	exists, err := dir.Exists(vaultdir.CleanFile)
	size, clean := vaultdir.ReadClean(dir)
	return Shutdown{Marked: exists || err != nil, Clean: clean, Size: size, Replica: s.InCluster()}
}

// ReleaseCleanly is [Store.Release], but returns an error if the vault did not close cleanly. A vault that is not open is
// no error.
func (s *Store) ReleaseCleanly(name string) error {
	end, err := s.Claim(name)
	if err != nil {
		return err
	}
	defer end()
	return s.CloseVault(name)
}
