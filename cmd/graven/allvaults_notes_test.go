package main

import (
	"os"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

func (s *storeSession) lacks(text, part string) {
	s.Helper()
	if strings.Contains(text, part) {
		s.Fatalf("did not expect %q in:\n%s", part, text)
	}
}

func TestOnlyTheFlagNarrowsABackup(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.must(os.WriteFile("s/graven.toml", []byte("vault = 'hr'\n"), 0o644))
	s.do(0, "check")
	s.matches(s.out, `^ok: .*vault finance`)
	for _, command := range []string{"check", "backup --ledger-only one"} {
		s.do(0, command+" --vault finance")
		s.matches(s.out, `^ok: .*vault finance.reads`)
		s.lacks(s.out, "vault hr")
	}

	t.Setenv("GRAVEN_VAULT", "main")
	for _, command := range []string{"check", "rebuild", "backup --ledger-only b", "restore --ledger-only b --store r"} {
		s.do(0, command)
		s.matches(s.out, `^ok: .*vault hr`)
	}
}

func TestAdviceForMissingVaultsWorks(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.do(0, "backup --ledger-only b")
	s.do(0, "backup --ledger-only only --vault hr")
	s.must(os.Rename("s/vaults/hr", "hr"))
	s.must(os.Rename("s/vaults/finance.reads", "ledger"))
	const ledger, hr = "--store s --vault finance.reads", "--store s --vault hr"
	s.do(1, "check")
	s.matches(s.err, "graven restore BACKUP --vault finance.reads$") // the store is in a variable
	s.lacks(s.err, "graven repair")
	s.do(3, "reads --vault finance")
	s.matches(s.err, "graven restore BACKUP --vault finance.reads$") // the store is in a variable
	s.do(3, "reads")
	s.matches(s.err, "policy set --reads strict$")
	s.do(6, "repair --from only")
	s.matches(s.err, "graven restore only "+hr+"$")
	s.do(0, "repair --from b")
	s.matches(s.err, "has vault hr, which the store lacks.*graven restore b "+hr+"$")
	s.matches(s.err, "graven restore b "+ledger+"$")

	s.do(0, "restore --ledger-only b "+hr)
	s.do(0, "restore --ledger-only b "+ledger)
	s.do(0, "check")
	s.do(0, "reads --vault finance")
	s.do(0, "repair --from b")
	s.lacks(s.err, "lacks")
}

func TestAdviceForDamagedCopiesWorks(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.do(0, "snapshot make --vault hr") // seals the blocks
	s.do(0, "backup --ledger-only b")
	s.damage("b/other-vaults/hr", "value of hr")
	for _, flags := range []string{"--store r1", "--store r2 --vault hr"} {
		s.do(1, "restore --ledger-only b "+flags)
		s.matches(s.err, `graven backup DIR --verify`)
	}
	s.do(0, "backup --ledger-only b")
	s.do(0, "restore --ledger-only b --store r2 --vault hr")

	s.do(0, "backup --ledger-only -")
	s.must(os.WriteFile("b.tzst", []byte(s.out), 0o644))
	s.damage("s/vaults/main", "value of main")
	s.do(1, "backup b")
	s.matches(s.err, `^List all damage with: graven check\nRepair it with: graven repair --from BACKUP\nThe earlier backup`)
	s.do(2, "repair --from b.tzst")
	s.matches(s.err, `graven restore b.tzst --store NEWDIR\n  graven repair --from NEWDIR --store s$`)
	s.do(0, "restore --ledger-only b.tzst --store NEWDIR")
	s.do(0, "repair --from NEWDIR --store s")
	s.do(0, "check")
}

func TestPartialCheckSaysSo(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.do(0, "check --quick")
	s.matches(s.err, `^note: the contents of values were not read`)
}

func TestAdviceForACutWriteAheadLogWorks(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.must(os.Truncate("s/vaults/main/wal/wal-00000000", 65536))
	s.do(1, "snapshot make")
	s.matches(s.err, `graven repair cannot restore it`)
	s.matches(s.err, `move wal/ out of the vault's folder`)
	s.must(os.Rename("s/vaults/main/wal", "cut-wal"))
	s.do(0, "snapshot make")
	s.do(0, "check")
}
