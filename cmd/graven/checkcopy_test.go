package main

import (
	"os"
	"path/filepath"
	"testing"

	"graven/internal/testkit/tally"
)

// copyWithoutKeys copies a vault into another store, and leaves out what the manual's script for live vaults does.
func (s *storeSession) copyWithoutKeys(from, to, vault string) {
	s.Helper()
	dir := filepath.Join(to, "vaults", vault)
	s.must(os.CopyFS(dir, os.DirFS(filepath.Join(from, "vaults", vault))))
	for _, name := range []string{"meta/keys/priv", "meta/host", "wal", "tmp"} {
		s.must(os.RemoveAll(filepath.Join(dir, name)))
	}
	s.must(os.WriteFile(filepath.Join(to, "lock"), nil, 0o600))
}

func TestCopyWithoutKeysMayLackItsReadLedger(t *testing.T) {
	s := newStoreSession(t)
	s.copyWithoutKeys("s", "copy", "finance")
	s.do(0, "check --store copy")
	s.matches(s.out, `\Aok: `)
	s.matches(s.err, `^note: .*the read ledger finance.reads is missing`)

	// The store that writes the vault must have it.
	s.must(os.RemoveAll("s/vaults/finance.reads"))
	s.do(1, "check")
	s.matches(s.out, `the read ledger finance.reads is missing`)
}

func TestCopyWithoutKeysMayBeFromTwoMoments(t *testing.T) {
	tally.FromCI(t)
	for _, order := range [][2]string{{"finance", "finance.reads"}, {"finance.reads", "finance"}} {
		t.Run(order[0]+" first", func(t *testing.T) {
			s := newStoreSession(t)
			s.copyWithoutKeys("s", "copy", order[0])
			s.put("finance", "k", "later")
			s.recordRead("s")
			s.copyWithoutKeys("s", "copy", order[1])
			s.do(0, "check --store copy")
			s.matches(s.err, `^note: .*read ledger: .* the log has \d+ records`)
		})
	}
}

func TestCopyWithoutKeysIsComparedWithItsReadLedger(t *testing.T) {
	s := newStoreSession(t)
	s.must(os.Rename("s", "fork"))
	s.must(os.CopyFS("s", os.DirFS("fork")))
	for _, vault := range []string{"finance", "finance.reads"} {
		s.must(os.Chmod(filepath.Join("s/vaults", vault, "meta/keys/priv/log.skey"), 0o600))
	}
	for _, store := range []string{"s", "fork"} {
		t.Setenv("GRAVEN_STORE", store)
		s.put("finance", "k", "value of "+store)
		s.recordRead(store)
	}
	s.copyWithoutKeys("s", "copy", "finance")
	s.copyWithoutKeys("fork", "copy", "finance.reads")
	s.do(1, "check --store copy")
	s.matches(s.out, `read ledger: .* at that size its root is `)
}
