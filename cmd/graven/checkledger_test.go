package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/testkit/tally"
)

const financeKeys = "s/vaults/finance/meta/keys/priv"

// holdStore takes a store's lock, so that a check can only read, as on a read-only medium.
func (s *storeSession) holdStore(dir string) {
	s.Helper()
	store, err := local.Open(s.Context(), dir, base.Options{})
	s.must(err)
	s.Cleanup(func() { s.must(store.Close()) })
}

// rollBack writes and reads, backs the store up into b, and then puts the earlier folder of one vault back.
func (s *storeSession) rollBack(vault string) {
	s.Helper()
	s.must(exec.Command("cp", "-Rp", "s/vaults/"+vault, "earlier").Run())
	s.put("finance", "k", "later")
	s.recordRead("s")
	s.do(0, "backup --ledger-only b")
	s.must(os.RemoveAll("s/vaults/" + vault))
	s.must(os.Rename("earlier", "s/vaults/"+vault))
}

func TestLostRecordsAreDamageHoweverTheStoreOpens(t *testing.T) {
	tally.FromCI(t)
	ways := map[string]func(*storeSession){
		"writable":    func(*storeSession) {},
		"held":        func(s *storeSession) { s.holdStore("s") },
		"exposed key": func(s *storeSession) { s.must(os.Chmod(financeKeys+"/log.skey", 0o644)) },
		"locked key": func(s *storeSession) {
			s.must(os.WriteFile("passphrase", []byte("a long enough passphrase\n"), 0o600))
			s.do(0, "key encrypt --vault finance --new-passphrase-file passphrase")
		},
	}
	losses := map[string]struct {
		cause   func(*storeSession)
		code    int
		finding string
	}{
		"none":         {func(*storeSession) {}, 0, `\Aok: `},
		"no ledger":    {func(s *storeSession) { s.must(os.RemoveAll("s/vaults/finance.reads")) }, 1, `finance.reads is missing`},
		"older ledger": {func(s *storeSession) { s.rollBack("finance.reads") }, 1, `refers to a read ledger of`},
		"older vault":  {func(s *storeSession) { s.rollBack("finance") }, 1, `refers to a log of`},
	}
	for way, prepare := range ways {
		for name, loss := range losses {
			t.Run(way+"/"+name, func(t *testing.T) {
				s := newStoreSession(t)
				loss.cause(s)
				prepare(s)
				s.do(loss.code, "check --lock-wait 1ms")
				s.matches(s.out, loss.finding)
			})
		}
	}
}

func TestCheckWithoutKeysKeepsKnownDamage(t *testing.T) {
	s := newStoreSession(t)
	s.must(os.Rename("s/vaults/finance.reads", "aside"))
	s.do(1, "check")
	s.must(os.RemoveAll(financeKeys))
	s.do(1, "check")
	s.do(0, "status --vault finance")
	s.matches(s.out, `finance.reads is missing`)

	s.must(os.Rename("aside", "s/vaults/finance.reads"))
	s.do(0, "check")
	if s.do(0, "status --vault finance"); strings.Contains(s.out, "finance.reads is missing") {
		t.Errorf("a clean check has left the finding:\n%s", s.out)
	}
}

func TestUnwritableCopyMayLackItsReadLedger(t *testing.T) {
	s := newStoreSession(t)
	s.copyWithoutKeys("s", "copy", "finance")
	s.holdStore("copy")
	s.do(0, "check --store copy --lock-wait 1ms")
	s.matches(s.err, `^note: .*finance.reads is missing`)

	// This is how the store of a running server looks if a signer has its keys.
	s.must(os.RemoveAll(financeKeys))
	s.must(os.RemoveAll("s/vaults/finance.reads"))
	s.holdStore("s")
	s.do(1, "check --lock-wait 1ms")
}

func TestVaultThatIsBeingWrittenMayLag(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.rollBack("finance")
	s.holdStore("s")
	s.must(os.WriteFile("s/vaults/finance/meta/host/clean", []byte("open\n"), 0o644))
	s.do(0, "check --lock-wait 1ms")
	s.matches(s.err, `^note: .*refers to a log of`)
	s.matches(s.err, `^note: .*cannot tell a vault that lags from one that was rolled back`)
}

func TestCopyWithTheMarkOfAShutdownMayLag(t *testing.T) {
	tally.FromCI(t)
	for _, vault := range []string{"finance", "finance.reads"} {
		t.Run(vault, func(t *testing.T) {
			s := newStoreSession(t)
			s.rollBack(vault)
			s.must(os.RemoveAll(financeKeys))
			s.must(os.RemoveAll("s/vaults/finance.reads/meta/keys/priv"))
			s.do(0, "check")
			s.matches(s.err, `^note: .*refers to a`)
		})
	}
}

func TestRestoredVaultMayLag(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.do(0, "backup early --vault finance --recovery-key "+recoveryPub)
	s.rollBack("finance")
	s.must(os.RemoveAll("s/vaults/finance"))
	s.do(0, "restore --recovery-key "+recoveryKey+" early --vault finance")
	s.do(0, "check")
	s.matches(s.err, `^note: .*refers to a log of`)
}

func TestKnownRollbackOutlastsLaterWrites(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.must(exec.Command("cp", "-Rp", "s/vaults/finance", "earlier").Run())
	for range 3 {
		s.put("finance", "k", "lost")
	}
	s.recordRead("s")
	s.must(os.RemoveAll("s/vaults/finance"))
	s.must(os.Rename("earlier", "s/vaults/finance"))
	s.do(1, "check")

	s.put("finance", "k", "after the rollback")
	s.must(os.RemoveAll(financeKeys))
	s.do(1, "check")
	s.matches(s.out, `refers to a log of \d+ records: the log has`)
}

func TestAdviceAfterARollbackWorks(t *testing.T) {
	tally.FromCI(t)
	for _, vault := range []string{"finance", "finance.reads"} {
		t.Run(vault, func(t *testing.T) {
			s := newStoreSession(t)
			s.rollBack(vault)
			s.do(1, "check")
			s.matches(s.err, `move its folder out of the store, and run: graven restore BACKUP --vault NAME`)
			s.matches(s.err, `Keep the moved folder.*\n.*graven adopt`)
			s.do(0, "repair --from b")
			s.matches(s.err, `^warning: vault "finance" has known damage`)

			s.must(os.Rename("s/vaults/"+vault, "aside"))
			s.do(0, "restore --ledger-only b --vault "+vault)
			s.do(0, "check")
			s.do(0, "get k --vault finance")
			s.matches(s.out, `\Alater\z`)

			s.do(0, "adopt --nothing-newer --key aside/meta/keys/priv/log.skey --key aside/meta/keys/priv/cosigner.skey --vault "+vault)
			s.put("finance", "k", "after the adoption")
			s.recordRead("s")
			s.do(0, "check")
		})
	}
}

func TestReplicaMayLag(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.rollBack("finance")
	s.must(os.Mkdir("s/cluster", 0o700))
	s.must(os.WriteFile("s/cluster/node.json", []byte("{}"), 0o600)) // marks the store of a node
	s.do(0, "check")
	s.matches(s.err, `^note: .*refers to a log of`)
}

func TestBackupNamesALedgerThatItNeverHad(t *testing.T) {
	s := newStoreSession(t)
	s.must(os.Rename("s/vaults/finance.reads", "aside"))
	for _, where := range []string{"all", "one --vault finance", "-"} {
		s.do(1, "backup --ledger-only "+where)
		s.matches(s.err, `the read ledger finance.reads is missing`)
	}
	s.do(0, "backup --ledger-only other --vault hr")
	s.must(os.Rename("aside", "s/vaults/finance.reads"))
	s.do(0, "backup --ledger-only all")
}
