package retentiontest

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"graven"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

const lockForADay = `{"v":1,"mode":"compliance","days":1}`

func defaultTx(setting string) *graven.Tx {
	tx := &graven.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte(retain.DefaultKey), graven.Bytes([]byte(setting)), graven.PutOptions{})
	return tx
}

func putTx(keys ...string) *graven.Tx {
	tx := &graven.Tx{}
	for _, key := range keys {
		tx.Put([]byte(key), graven.Bytes([]byte("value")), graven.PutOptions{})
	}
	return tx
}

func (f *Fixture) mustCommit(tx *graven.Tx) *graven.Receipt {
	f.T.Helper()
	r, err := f.Vault.Commit(f.T.Context(), tx)
	f.Must(err)
	return r
}

// requireLock checks how long the newest version of a key is locked.
func (f *Fixture) requireLock(key string, want time.Duration) {
	f.T.Helper()
	versions, err := f.Vault.Retention().Show(f.T.Context(), []byte(key))
	f.Must(err)
	var got time.Duration
	for _, r := range versions[0].Rules {
		if r.Kind == retention.ByLock {
			got = r.Until.Sub(f.Clock.Now())
		}
	}
	if got != want {
		f.T.Errorf("key %s is locked for %v, expected %v", key, got, want)
	}
}

func TestDefaultRetentionLocksEveryPut(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	f := New(t, graven.Options{})
	f.Clock.Pass(time.Hour)
	var waits []func() (*graven.Receipt, error) // without retention they are queued in order, and may share a group
	for _, tx := range []*graven.Tx{putTx("before"), defaultTx(lockForADay), putTx("a"), putTx("b")} {
		waits = append(waits, f.Vault.CommitAsync(t.Context(), tx))
	}
	for _, wait := range waits {
		_, err := wait()
		f.Must(err)
	}
	f.requireLock("before", 0)
	f.requireLock("a", day)
	f.requireLock("b", day)

	f.Reopen()
	f.Clock.Pass(time.Hour)
	wide := putTx("a", "own")
	for i := range 100 {
		wide.Put(fmt.Append(nil, "k", i), graven.Bytes(nil), graven.PutOptions{})
	}
	wide.ID = "once"
	f.Must(wide.Lock(retention.VersionScope([]byte("own"), 1), retention.Lock{Mode: retention.Governance, Until: f.Clock.Now().Add(time.Hour)}))
	if first, again := f.mustCommit(wide), f.mustCommit(wide); !again.Replayed || again.Seq != first.Seq {
		t.Errorf("the retry of record %d got %+v", first.Seq, again)
	}
	f.requireLock("a", day)
	f.requireLock("k99", day)
	f.requireLock("own", time.Hour)

	_, err := f.Vault.Retention().SetClass(t.Context(), retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, By)
	f.Must(err)
	_, err = f.TryPut("secret", []byte("value"), "people", "ann")
	f.Must(err)
	f.requireLock("secret", day)
	if _, err := f.Vault.Retention().Shred(t.Context(), retention.ShredRequest{DataSubject: "ann", Change: By}); !errors.Is(err, graven.ErrRetained) {
		t.Errorf("shredding a locked value: %v", err)
	}

	f.mustCommit(defaultTx(`{"v":1}`))
	f.mustCommit(putTx("a"))
	f.requireLock("a", 0)
	f.check()
}

func TestPutIsRefusedIfItCannotBeLocked(t *testing.T) {
	t.Parallel()
	f := New(t, graven.Options{})
	f.mustCommit(defaultTx(`{"v":2}`))
	if _, err := f.Vault.Commit(t.Context(), putTx("a")); !errors.Is(err, graven.ErrUnsupported) {
		t.Errorf("with a default of a later version: %v", err)
	}
}

func TestRefusedBookkeepingIsLogged(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	f := New(t, graven.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	policy, number := f.Vault.Policy()
	policy.Refuse = true
	_, err := f.Vault.SetPolicy(t.Context(), policy, number)
	f.Must(err)
	anchor := &graven.Tx{}
	anchor.In(record.SpaceSystem)
	anchor.Put([]byte("reads"), graven.Bytes(nil), graven.PutOptions{})
	_, err = f.Vault.Commit(t.Context(), anchor)
	f.Must(f.Store.Close())
	if !errors.Is(err, graven.ErrDenied) || !strings.Contains(log.String(), "key=reads") {
		t.Errorf("error %v, log %q", err, log.String())
	}
}
