package ledger_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// pastReads returns how often the log is read for the state of a recent commit, in a vault with so many groups before it.
// The state must be the one that a replay from record 0 gives.
func pastReads(t *testing.T, groups int, after ...*vault.Tx) int64 {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	for i := range groups {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), "first", "often", fmt.Sprint(i)))
	}
	s.Group(deletion("k2"))
	commit := s.Vault.View().Seq()
	for _, tx := range after {
		s.Group(tx)
	}
	s.Close()

	var reads atomic.Int64
	store, v := vaulttest.OpenMain(t, fsx.Fault(mem, func(c fsx.Call) error {
		if c.Op == "read" && strings.HasPrefix(c.Name, "vaults/main/log/") {
			reads.Add(1)
		}
		return nil
	}), vaulttest.ReadingOptions())
	defer store.Close()
	reads.Store(0)
	got, err := v.View().StateAt(commit)
	n := reads.Load()
	want, replayErr := v.View().StateFrom(ledger.PastState{}, commit)
	if err != nil || replayErr != nil || got.Root() != want.Root() || got.Len() != want.Len() {
		t.Fatal(got.Root(), err, want.Root(), replayErr)
	}
	return n
}

func deletion(key string) *vault.Tx {
	tx := &vault.Tx{Actor: "script"}
	tx.Delete([]byte(key), vault.DeleteOptions{})
	return tx
}

func TestPastStateByUndoing(t *testing.T) {
	updates := func() []*vault.Tx {
		return []*vault.Tx{vaulttest.Put("k0", "second", "often", "a"), deletion("k1"), vaulttest.Put("k2", "back", "often", "b")}
	}
	few, many := pastReads(t, 20, updates()...), pastReads(t, 80, updates()...)
	if many > few {
		t.Errorf("%d reads after 80 groups, and %d after 20", many, few)
	}
	if replay := pastReads(t, 80, append(updates(), vaulttest.Put("new", "key"))...); replay <= many {
		t.Errorf("%d reads for a replay, and %d for undoing: the test counts the wrong thing", replay, many)
	}
}
