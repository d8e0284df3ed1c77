package graven

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/internal/statestore"
	"graven/internal/tally"
	"graven/proof"
	"graven/state"
)

// Each test here is about one guard of the store, without which all the other tests
// would pass.

// TestOneWriter opens a store that another process writes.
func TestOneWriter(t *testing.T) {
	mem := fsx.NewMem()
	s := newScript(t, mem, small)
	if store, err := Open(context.Background(), scriptHost(mem, 2), scriptOptions()); !errors.Is(err, ErrLocked) {
		t.Errorf("a second writer: %v, %v", store, err)
	}
	s.close()
	store, _ := openMain(t, mem, scriptOptions())
	if err := store.Close(); err != nil {
		t.Error(err)
	}
}

// TestHeldView proves what a view shows after others have written: state, commit and
// checkpoint are of the view's moment.
func TestHeldView(t *testing.T) {
	s := newScript(t, fsx.NewMem(), small)
	defer s.close()
	verifier, err := proof.NewVerifier(s.vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	s.group(put("a", "1"))
	held := s.vault.View()
	s.group(put("a", "2"))
	file, err := held.ProveKey([]byte("a"))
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
			s := newScript(t, fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
				if calls >= 0 && c.Op == call.op && strings.Contains(c.Name, call.name) {
					if calls++; calls == n {
						return call.err
					}
				}
				return nil
			}), small)
			s.group(put("a", "1"))
			calls = 0
			_, err := commitGroup(s.vault, put("a", "2"))
			if err == nil && call.op == "sync" && call.name != "/wal/" {
				err = s.vault.publisher.settle() // here log and blocks are synced
			}
			if calls < n {
				s.close()
				break
			}
			fails++
			if _, again := commitGroup(s.vault, put("a", "3")); !errors.Is(err, ErrPoisoned) || !errors.Is(again, ErrPoisoned) {
				t.Errorf("%s of %s, number %d: %v, then %v", call.op, call.name, n, err, again)
			}
			if err := readable(s.vault.View(), "a"); err != nil {
				t.Errorf("%s of %s, number %d: %v", call.op, call.name, n, err)
			}
			_ = s.store.Close()
		}
		if fails == 0 {
			t.Errorf("no %s of %s", call.op, call.name)
		}
	}
}

// TestClosedWhileWaiting closes a vault below transactions that wait in its queue. Their
// staged values are free again.
func TestClosedWhileWaiting(t *testing.T) {
	s := newScript(t, fsx.NewMem(), small)
	var staged []Content
	for range 30 { // a closed vault may or may not take one more into its queue
		c, err := s.vault.Stage(t.Context(), strings.NewReader(strings.Repeat("chunk", 60)))
		if err != nil {
			t.Fatal(err)
		}
		staged = append(staged, c)
	}
	s.close()
	for _, c := range staged {
		r := &request{contents: contents{c}, done: make(chan requestDone, 1)}
		if err := r.takeContents(); err != nil {
			t.Fatal(err)
		}
		if _, err := s.vault.committer.submit(t.Context(), r); !errors.Is(err, ErrClosed) || c.use.requests != 0 {
			t.Errorf("%v; %d requests have the value", err, c.use.requests)
		}
	}
}

// readable reads a key, its value and its record, and proves it.
func readable(w *View, key string) error {
	e, err := w.Get([]byte(key))
	if err != nil {
		return err
	}
	val, err := w.Value(e)
	if err == nil {
		_, err = val.WriteTo(io.Discard)
	}
	_, noRecord := w.Record(e.Seq)
	_, noProof := w.ProveKey([]byte(key))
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
		s := newScript(t, fsx.Fault(process{mem}, func(c fsx.Call) error {
			if dead = dead || dying && c.Op == "sync"; dead {
				return fsx.ErrIO
			}
			return nil
		}), small)
		for i := range groups {
			s.group(put("a", fmt.Sprint(i)))
		}
		dying = true
		if _, err := commitGroup(s.vault, put("b", "written")); !errors.Is(err, ErrPoisoned) {
			t.Fatal(err)
		}
		mem.Kill()
		from := len(mem.Ops())
		if err := secondLife(mem); err != nil {
			t.Fatal(err)
		}
		for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 16, Seed: 1, From: from}) {
			states++
			if err := rises(state.Disk, []any{created{}}); err != nil {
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
	s := newScript(t, mem, nil)
	s.group(put("a", "1"))
	old := mem.Clone()
	s.group(del("a"))
	if err := s.vault.publisher.settle(); err != nil {
		t.Fatal(err)
	}
	mem.Kill()
	for _, name := range append(walk(t, old, "vaults/main/log"), walk(t, old, "vaults/main/wal")...) {
		copyFile(t, old, mem, name)
	}
	refused(t, mem, "a lost group")
}

// TestPagesOfAnotherState puts state pages under a vault that are whole, and say that it has
// no keys: the next commit must not be signed on that.
func TestPagesOfAnotherState(t *testing.T) {
	mem := fsx.NewMem()
	derivedStory(t, mem)
	s := &script{t: t, host: scriptHost(mem, 3)}
	s.reopen()
	s.close()
	pages, _, err := statestore.Open(s.vault.ledger.dir.Sub("state"), s.vault.ledger.genesis.Vault, statestore.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := pages.Write(state.Map{}, s.vault.ledger.tip.next); err != nil {
		t.Fatal(err)
	}
	pages.Close()
	s.reopen()
	s.group(put("fresh", "1"))
	s.close()
	if r := checkAll(t, mem, true); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}
