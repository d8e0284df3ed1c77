package vault_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/state"
	"graven/internal/storage/fsx"
	"graven/internal/storage/statestore"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// Each test here is about one guard of the store, without which all the other tests
// would pass.

// TestOneWriter opens a store that another process writes.
func TestOneWriter(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	if store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 2), vaulttest.ScriptOptions()); !errors.Is(err, base.ErrLocked) {
		t.Errorf("a second writer: %v, %v", store, err)
	}
	s.Close()
	store, _ := vaulttest.OpenMain(t, mem, vaulttest.ScriptOptions())
	if err := store.Close(); err != nil {
		t.Error(err)
	}
}

// TestHeldView proves what a view shows after others have written: state, commit and
// checkpoint are of the view's moment.
func TestHeldView(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	defer s.Close()
	verifier, err := proof.NewVerifier(s.Vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	s.Group(vaulttest.Put("a", "1"))
	held := s.Vault.View()
	s.Group(vaulttest.Put("a", "2"))
	file, err := prove.Key(held, []byte("a"))
	if err != nil {
		t.Fatal(err)
	}
	r, err := verifier.Verify(file)
	if err != nil {
		t.Fatal(err)
	}
	if c, ok := r.Claim().(proof.Present); !ok || c.N != 1 || r.Checkpoint() != held.Head() {
		t.Errorf("%+v of %+v", r.Claim(), r.Checkpoint())
	}
}

// TestFailureIsFinal lets one call fail, and no other, where a group cannot be refused any
// more. It is not acknowledged, nothing more is taken, and reads go on.
func TestFailureIsFinal(t *testing.T) {
	for _, call := range []struct {
		op, name string
		err      error
	}{
		{"sync", "/wal/", fsx.ErrIO},
		{"sync", "/log/log-", fsx.ErrIO},
		{"sync", "/blocks/open/", fsx.ErrIO},
		{"write", "/log/log-", fsx.ErrNoSpace},
		{"write", "/blocks/open/", fsx.ErrNoSpace},
	} {
		fails := 0
		for n := 1; ; n++ { // the n-th such call
			calls := -1 // not yet
			s := vaulttest.NewScript(t, fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
				if calls >= 0 && c.Op == call.op && strings.Contains(c.Name, call.name) {
					if calls++; calls == n {
						return call.err
					}
				}
				return nil
			}), vaulttest.Small)
			s.Group(vaulttest.Put("a", "1"))
			calls = 0
			_, err := vaulttest.CommitGroup(s.Vault, vaulttest.Put("a", "2"))
			if err == nil && call.op == "sync" && call.name != "/wal/" {
				err = s.Vault.Publisher().Settle() // here log and blocks are synced
			}
			if calls < n {
				s.Close()
				break
			}
			fails++
			if _, again := vaulttest.CommitGroup(s.Vault, vaulttest.Put("a", "3")); !errors.Is(err, base.ErrPoisoned) || !errors.Is(again, base.ErrPoisoned) {
				t.Errorf("%s of %s, number %d: %v, then %v", call.op, call.name, n, err, again)
			}
			if err := readable(s.Vault.View(), "a"); err != nil {
				t.Errorf("%s of %s, number %d: %v", call.op, call.name, n, err)
			}
			_ = s.Store.Close()
		}
		if fails == 0 {
			t.Errorf("no %s of %s", call.op, call.name)
		}
	}
}

// TestClosedWhileWaiting closes a vault below transactions that wait in its queue. Their
// staged values are free again.
func TestClosedWhileWaiting(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	var staged []vault.Content
	for range 30 { // a closed vault may or may not take one more into its queue
		c, err := s.Vault.Stage(t.Context(), strings.NewReader(strings.Repeat("chunk", 60)))
		if err != nil {
			t.Fatal(err)
		}
		staged = append(staged, c)
	}
	s.Close()
	for _, c := range staged {
		r := &vault.Request{Contents: vault.Contents{c}, Done: make(chan vault.RequestDone, 1)}
		if err := r.TakeContents(); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Vault.Committer().Submit(t.Context(), r); !errors.Is(err, base.ErrClosed) || c.Use().Requests() != 0 {
			t.Errorf("%v; %d requests have the value", err, c.Use().Requests())
		}
	}
}

// readable reads a key, its value and its record, and proves it.
func readable(w *ledger.View, key string) error {
	e, err := w.Get([]byte(key))
	if err != nil {
		return err
	}
	val, err := w.Value(e)
	if err == nil {
		_, err = val.WriteTo(io.Discard)
	}
	_, noRecord := w.Record(e.Seq)
	_, noProof := prove.Key(w, []byte(key))
	return errors.Join(err, noRecord, noProof)
}

// TestKillBeforeTheSync kills the process when a group is written and not synced, and those
// before it are in the write-ahead log alone, in one file or in several. The next process
// can read them all, and goes on from there; then the power fails, which takes back what
// was only in memory.
func TestKillBeforeTheSync(t *testing.T) {
	states := 0
	for _, groups := range []int{1, 8} {
		mem := fsx.NewMem()
		mem.Record()
		dying, dead := false, false
		s := vaulttest.NewScript(t, fsx.Fault(process{mem}, func(c fsx.Call) error {
			if dead = dead || dying && c.Op == "sync"; dead {
				return fsx.ErrIO
			}
			return nil
		}), vaulttest.Small)
		for i := range groups {
			s.Group(vaulttest.Put("a", fmt.Sprint(i)))
		}
		dying = true
		if _, err := vaulttest.CommitGroup(s.Vault, vaulttest.Put("b", "written")); !errors.Is(err, base.ErrPoisoned) {
			t.Fatal(err)
		}
		mem.Kill()
		from := len(mem.Ops())
		if err := secondLife(mem); err != nil {
			t.Fatal(err)
		}
		for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 16, Seed: 1, From: from}) {
			states++
			if err := rises(state.Disk, []any{vaulttest.Created{}}); err != nil {
				t.Fatalf("%d groups, after operation %d (%s): %v", groups, state.Prefix, state.Desc, err)
			}
		}
	}
	tally.Add(t, tally.CrashStates, states)
}

// TestCheckpointTellsOfALostGroup puts log and write-ahead log back to before a group that
// was published, and that left nothing else behind.
func TestCheckpointTellsOfALostGroup(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("a", "1"))
	old := mem.Clone()
	s.Group(vaulttest.Del("a"))
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	mem.Kill()
	for _, name := range append(vaulttest.Walk(t, old, "vaults/main/log"), vaulttest.Walk(t, old, "vaults/main/wal")...) {
		copyFile(t, old, mem, name)
	}
	refused(t, mem, "a lost group")
}

// TestPagesOfAnotherState puts state pages under a vault that are whole, and say that it has
// no keys: the next commit must not be signed on that.
func TestPagesOfAnotherState(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem, 3)}
	s.Reopen()
	s.Close()
	pages, _, err := statestore.Open(s.Vault.Ledger().Dir.Sub("state"), s.Vault.Ledger().Genesis.Vault, statestore.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := pages.Write(state.Map{}, s.Vault.Ledger().Tip.Next); err != nil {
		t.Fatal(err)
	}
	pages.Close()
	s.Reopen()
	s.Group(vaulttest.Put("fresh", "1"))
	s.Close()
	if r := vaulttest.CheckAll(t, mem, true); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}
