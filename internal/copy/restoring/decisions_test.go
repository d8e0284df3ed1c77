package restoring

import (
	"errors"
	"slices"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
)

func TestVerdict(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		run     Run
		newest  uint64
		older   bool
		values  int
		without string
	}{
		{run: Run{Drill: &Drill{}}},
		{newest: 9, older: true},
		{run: Run{Drill: &Drill{}}, older: true, without: "its newest backup"},
		{run: Run{Salvage: true}, older: true, without: "its newest backup"},
		{run: Run{Salvage: true}, newest: 9, older: true, values: 1, without: "records 4 to 8 and 1 value"},
	} {
		err := c.run.Verdict(&backup.RestoreReport{Vault: "v", Size: 4, Newest: c.newest}, c.older, c.values)
		if c.without == "" {
			must(t, err)
		} else if !errors.Is(err, base.ErrDamaged) || err.Error() != `vault "v": damaged: it was restored without `+c.without {
			t.Errorf("got %v, expected the loss of %s", err, c.without)
		}
	}
}

func TestReadLedgerFollowsItsVault(t *testing.T) {
	t.Parallel()
	s, ok := Select([]string{"main", "a", "a.reads"}, "a")
	if !ok || !slices.Equal(s.Names, []string{"a", "a.reads"}) {
		t.Fatalf("selected %q", s.Names)
	}
	var backup backup.Info
	accept := s.Options("a.reads", "", &backup).Accept
	must(t, accept(backup))
	for name, want := range map[string]Outcome{"a.reads": LedgerKept, "a": Failed} {
		if got := s.Judge(name, base.ErrVaultExists, backup, vaultdir.VaultInfo{}); got != want {
			t.Errorf("%s: got %v, expected %v", name, got, want)
		}
	}
	if err := accept(backup); !errors.Is(err, base.ErrConflict) {
		t.Errorf("the read ledger of a refused vault: %v", err)
	}
}
