package vault_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

func scriptWithClock(t *testing.T, now *time.Time, o base.Options) *vaulttest.Script {
	t.Helper()
	host := vaulttest.ScriptHost(fsx.NewMem(), 1)
	host.Now, o.Scripted = func() time.Time { return *now }, true
	store, err := vaulttest.Create(t.Context(), host, base.CreateOptions{}, o)
	if err != nil {
		t.Fatal(err)
	}
	s := &vaulttest.Script{T: t, Host: host, Store: store}
	s.Vault = s.Main()
	return s
}

func TestASnapshotHoldsNoChangesWhileItHashesFiles(t *testing.T) {
	s := scriptWithClock(t, new(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)), base.Options{})
	defer s.Close()
	for i := range 40 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), "v"))
	}
	before := s.Vault.View().State()
	m := &vault.Making{V: s.Vault}
	for _, step := range []func(context.Context) error{m.Border, m.Cover, m.Keep} {
		if err := step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if held := m.State(); before.Weight() == 0 || held.Weight() != 0 || held.Root() != before.Root() {
		t.Errorf("it holds %d of %d bytes, with the root %v; want none, with %v", held.Weight(), before.Weight(), held.Root(), before.Root())
	}
}

func TestASnapshotIgnoresPagesOfAnotherState(t *testing.T) {
	s := scriptWithClock(t, new(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)), base.Options{})
	defer s.Close()
	s.Group(vaulttest.Put("k", "old"))
	other := s.Vault.View().State()
	s.Group(vaulttest.Put("k", "new"))
	m := &vault.Making{V: s.Vault}
	if err := m.Border(t.Context()); err != nil {
		t.Fatal(err)
	}
	border := s.Vault.View()
	if _, _, err := s.Vault.Ledger().Pages.Write(other, border.Size()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(m.Cover(t.Context()), m.Keep(t.Context())); err != nil {
		t.Fatal(err)
	}
	if got, want := m.State().Root(), border.State().Root(); got != want {
		t.Errorf("the snapshot has the state root %v, want %v; the stored pages have %v", got, want, other.Root())
	}
}

func TestStatePagesAreDueFromTheLastOnes(t *testing.T) {
	const every = 5 * time.Minute
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := scriptWithClock(t, &now, base.Options{})
	defer s.Close()
	writesPages := func(after time.Duration) bool {
		now = now.Add(after)
		seq := s.Group(vaulttest.Put("k", now.String()))[0].Seq
		if err := s.Vault.SnapshotsPart().TendSnapshots(t.Context()); err != nil {
			t.Fatal(err)
		}
		newest, _ := s.Vault.Ledger().Pages.Before(base.NoLimit)
		return newest.Position > seq
	}
	if writesPages(0) || writesPages(every/2) {
		t.Fatal("pages were written early")
	}
	if err := s.Vault.Compactor().WriteStateOf(s.Vault.View()); err != nil { // as a load does
		t.Fatal(err)
	}
	if writesPages(every - time.Second) {
		t.Error("pages were written before the last ones were five minutes old")
	}
	if !writesPages(time.Second) {
		t.Error("no pages were written when the last ones were five minutes old")
	}
}
