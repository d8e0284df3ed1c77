package retentiontest

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
)

const lockForADay = `{"v":1,"mode":"compliance","days":1}`

func defaultTx(setting string) *vault.Tx {
	tx := &vault.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte(retain.DefaultKey), vault.Bytes([]byte(setting)), vault.PutOptions{})
	return tx
}

func putTx(keys ...string) *vault.Tx {
	tx := &vault.Tx{}
	for _, key := range keys {
		tx.Put([]byte(key), vault.Bytes([]byte("value")), vault.PutOptions{})
	}
	return tx
}

func (f *Fixture) mustCommit(tx *vault.Tx) *vault.Receipt {
	f.T.Helper()
	r, err := f.Vault.Commit(f.T.Context(), tx)
	f.Must(err)
	return r
}

// requireLock checks how long the newest version of a key is locked.
func (f *Fixture) requireLock(key string, want time.Duration) {
	f.T.Helper()
	versions, err := retentionadmin.New(f.Vault).Show(f.T.Context(), []byte(key))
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
	f := New(t, base.Options{})
	f.Clock.Pass(time.Hour)
	var waits []func() (*vault.Receipt, error) // without retention they are queued in order, and may share a group
	for _, tx := range []*vault.Tx{putTx("before"), defaultTx(lockForADay), putTx("a"), putTx("b")} {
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
		wide.Put(fmt.Append(nil, "k", i), vault.Bytes(nil), vault.PutOptions{})
	}
	wide.ID = "once"
	f.Must(retentionadmin.Lock(wide, retention.VersionScope([]byte("own"), 1), retention.Lock{Mode: retention.Governance, Until: f.Clock.Now().Add(time.Hour)}))
	if first, again := f.mustCommit(wide), f.mustCommit(wide); !again.Replayed || again.Seq != first.Seq {
		t.Errorf("the retry of record %d got %+v", first.Seq, again)
	}
	f.requireLock("a", day)
	f.requireLock("k99", day)
	f.requireLock("own", time.Hour)

	_, err := retentionadmin.New(f.Vault).SetClass(t.Context(), retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, By)
	f.Must(err)
	_, err = f.TryPut("secret", []byte("value"), "people", "ann")
	f.Must(err)
	f.requireLock("secret", day)
	if _, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "ann", Change: By}); !errors.Is(err, retention.ErrRetained) {
		t.Errorf("shredding a locked value: %v", err)
	}

	f.mustCommit(defaultTx(`{"v":1}`))
	f.mustCommit(putTx("a"))
	f.requireLock("a", 0)
	f.check()
}

func TestPutIsRefusedIfItCannotBeLocked(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.mustCommit(defaultTx(`{"v":2}`))
	if _, err := f.Vault.Commit(t.Context(), putTx("a")); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("with a default of a later version: %v", err)
	}
}

func TestRefusedBookkeepingIsLogged(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	f := New(t, base.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	policy, number := f.Vault.Policy()
	policy.Refuse = true
	_, err := f.Vault.SetPolicy(t.Context(), policy, number)
	f.Must(err)
	anchor := &vault.Tx{}
	anchor.In(record.SpaceSystem)
	anchor.Put([]byte("reads"), vault.Bytes(nil), vault.PutOptions{})
	_, err = f.Vault.Commit(t.Context(), anchor)
	f.Must(f.Store.Close())
	if !errors.Is(err, base.ErrDenied) || !strings.Contains(log.String(), "key=reads") {
		t.Errorf("error %v, log %q", err, log.String())
	}
}
