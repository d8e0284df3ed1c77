package disposal_test

import (
	"bytes"
	"errors"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/stampkeys"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

func calledBy(function string) bool { return bytes.Contains(debug.Stack(), []byte(function)) }

// overtake lets a write commit between the verdict on a destruction and its turn in the committer. The write waits for the
// clock until destroy has called queued. reads counts how often the rule has opened a block.
func (f *fixture) overtake(write func(*fixture) error, destroy func(queued func()) error) (reads int32, err error) {
	var armed atomic.Bool
	var opened atomic.Int32
	waiting, proceed, written := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	f.Disk = fsx.Fault(f.Disk, func(c fsx.Call) error {
		if c.Op == "open" && strings.Contains(c.Name, "/sealed/") && calledBy(".namesAll(") {
			if opened.Add(1); calledBy(".commitLoop(") {
				f.T.Error("the committer appraises a block")
			}
		}
		return nil
	})
	host := f.host()
	host.Now = func() time.Time {
		if armed.Load() && calledBy(".watchClock(") && armed.Swap(false) {
			close(waiting)
			<-proceed
		}
		return f.Clock.Now()
	}
	f.Must(f.Store.Close())
	s, err := store.Open(ctx, host, f.options(), scrub.New)
	f.Must(err)
	f.use(s)
	armed.Store(true)
	go func() { written <- write(f) }()
	select {
	case <-waiting:
	case err := <-written:
		f.T.Fatalf("the write did not wait for the clock: %v", err)
	}
	queued := sync.OnceFunc(func() { close(proceed) })
	err = destroy(queued)
	queued()
	f.Must(<-written)
	return opened.Load(), err
}

func holding(key string) func(*fixture) error {
	return func(f *fixture) error {
		_, err := retentionadmin.New(f.Vault).PlaceHold(ctx, "late", retention.Scope{Kind: retention.OfKey, Value: key}, retentiontest.By)
		return err
	}
}

func locking(key string) func(*fixture) error {
	return func(f *fixture) error {
		tx := &vault.Tx{}
		err := retentionadmin.Lock(tx, retention.VersionScope([]byte(key), 1), retention.Lock{Mode: retention.Compliance, Until: f.Clock.Now().Add(day)})
		if err == nil {
			_, err = f.Vault.Commit(ctx, tx)
		}
		return err
	}
}

func stamping(key string) func(*fixture) error {
	return func(f *fixture) error {
		tx := &vault.Tx{}
		tx.In(record.SpaceSystem)
		tx.Put([]byte(key), vault.Bytes(nil), vault.PutOptions{})
		_, err := f.Vault.Commit(ctx, tx)
		return err
	}
}

func putting(key, class, subject string) func(*fixture) error {
	return func(f *fixture) error {
		_, err := f.TryPut(key, []byte(key), class, subject)
		return err
	}
}

func TestWriteBetweenVerdictAndDisposal(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		write    func(*fixture) error
		verdicts int32 // after which the block goes; 0 if it stays
	}{
		"hold": {holding("gone/p1"), 0},
		"lock": {locking("gone/p1"), 0},
		"first extension": {func(f *fixture) error {
			_, err := retentionadmin.New(f.Vault).Extend(ctx, retention.Scope{Kind: retention.OfPrefix, Value: "gone/"}, f.Clock.Now().Add(day), retentiontest.By)
			return err
		}, 0},
		"longer period": {func(f *fixture) error {
			c := retention.Class{Name: "plain", Keep: retention.Period{Unlimited: true}, Mode: retention.Compliance, Closed: true}
			_, err := retentionadmin.New(f.Vault).SetClass(ctx, c, retentiontest.By)
			return err
		}, 0},
		"first authority": {stamping(stampkeys.Settings), 0},
		"stamp":           {stamping(stampkeys.Stamp(5, time.Time{})), 1},
		"other hold":      {holding("kept/1"), 2},
		"other lock":      {locking("kept/1"), 1},
		"marker":          {putting("new", "secret", "bert"), 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := expired(t)
			f.Must(locking("kept/0")(f))
			f.Must(f.Vault.SealBlocks(ctx, []string{"plain"}))
			verdicts, err := f.overtake(c.write, func(queued func()) error {
				tx := f.forged("plain", 0, nil)
				tx.Queued = queued
				_, err := f.Vault.Commit(ctx, tx)
				return err
			})
			if c.verdicts == 0 && !errors.Is(err, retention.ErrRetained) || c.verdicts > 0 && (err != nil || verdicts != c.verdicts) {
				t.Errorf("the disposal gives %v after %d verdicts, expected %d", err, verdicts, c.verdicts)
			}
			if found := f.findings(); len(found) > 0 {
				t.Errorf("the check finds %v", found)
			}
		})
	}
}

func TestWriteBetweenVerdictAndShred(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		write func(*fixture) error
		want  error
	}{
		"hold":            {holding("first"), retention.ErrRetained},
		"first lock":      {locking("first"), retention.ErrRetained},
		"held value":      {putting("held/1", "people", "anna"), retention.ErrRetained},
		"held resolution": {putting(retain.LaneResolutions+"a/1", "long", ""), retention.ErrRetained},
		"free value":      {putting("second", "people", "anna"), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.Class("people", "none", retention.Governance, true)
			f.Class("long", "6y", retention.Compliance, false)
			f.hold(retention.OfPrefix, "held/")
			f.put("first", []byte("first"), "people", "anna")
			f.put(retain.LaneReceipts+"a/1", []byte("receipt"), "people", "anna")
			_, err := f.overtake(c.write, func(queued func()) error {
				_, err := retentionadmin.New(f.Vault).ShredWith(ctx, retention.ShredRequest{DataSubject: "anna"}, func(_ *ledger.View, tx *vault.Tx, _ []encryption.KeyID) error {
					tx.Queued = queued
					return nil
				})
				return err
			})
			if _, read := retentiontest.Get(f.Vault.View(), "first"); !errors.Is(err, c.want) || (read == nil) != (c.want != nil) {
				t.Errorf("the shred gives %v, and a read %v; expected %v", err, read, c.want)
			}
		})
	}
}

func TestVerdictNeedsAClockThatHasNotGoneBack(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Class("plain", "1d", retention.Compliance, false)
	f.put("value", []byte("value"), "plain", "")
	f.close("plain")
	f.Clock.Pass(day + time.Second)
	f.Must(f.Vault.SealBlocks(ctx, []string{"plain"}))
	_, err := f.overtake(putting("other", "", ""), func(queued func()) error {
		tx := f.forged("plain", 0, nil)
		tx.Queued = func() { f.Clock.SetWrong(-2 * time.Second); queued() } // too little for a fact about the clock
		_, err := f.Vault.Commit(ctx, tx)
		return err
	})
	if !errors.Is(err, retention.ErrRetained) {
		t.Errorf("the disposal gives %v", err)
	}
}

// A transaction whose values have different classes has the default class, and so have its blocks.
func TestBoundValuesInBlocksOfTheDefaultClass(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	tx := &vault.Tx{}
	for _, class := range []string{"plain", "secret", "other"} {
		f.Class(class, "1d", retention.Compliance, class != "plain")
		_, err := retentionadmin.New(f.Vault).Bind(ctx, retention.Binding{Scope: retention.Scope{Kind: retention.OfPrefix, Value: class}, Class: class}, retentiontest.By)
		f.Must(err)
	}
	tx.Put([]byte("plain"), vault.Bytes(text("plain", 10)), vault.PutOptions{})
	tx.Put([]byte("secret"), vault.Bytes(text("secret", 1000)), vault.PutOptions{}) // its ciphertext needs a block of its own
	_, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
	f.Clock.Pass(2 * day)
	for class, want := range map[string][2]int{"other": {0, 0}, "plain": {0, 1}, "secret": {1, 0}} {
		r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Class: class})
		if f.Must(err); [2]int{len(r.Disposed), len(r.Kept)} != want {
			t.Errorf("class %s: %+v go and %+v stay, expected %v", class, r.Disposed, r.Kept, want)
		} else if class == "plain" && !strings.Contains(r.Kept[0].Text.Text, `class "plain" are not encrypted, and are rows of a table, or are in blocks of class "main"`) {
			t.Errorf("the block stays because %s", r.Kept[0].Text)
		}
	}
}
