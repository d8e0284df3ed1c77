package retentiontest

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
)

const year = 366 * 24 * time.Hour

func (f *Fixture) check() {
	f.T.Helper()
	f.Must(f.Vault.Publish())
	r, err := check.Run(f.T.Context(), f.Store, "main", check.Options{})
	f.Must(err)
	if r.Damaged() {
		f.T.Fatalf("check: %v", r.Findings)
	}
}

func (f *Fixture) reads(key string, want []byte) {
	f.T.Helper()
	if got, err := Get(f.Vault.View(), key); err != nil || !bytes.Equal(got, want) {
		f.T.Fatalf("key %q has %d bytes %.20q, error %v; expected %d bytes %.20q", key, len(got), got, err, len(want), want)
	}
}

func (f *Fixture) erased(key string, by uint64) {
	f.T.Helper()
	_, err := Get(f.Vault.View(), key)
	if e, is := errors.AsType[*retention.ErasedError](err); !is || e.Seq != by || errors.Is(err, base.ErrNotFound) || errors.Is(err, base.ErrDamaged) {
		f.T.Fatalf("key %q: %v; expected it to be erased by record %d", key, err, by)
	}
}

func (f *Fixture) shred(subject string) (*retention.Report, error) {
	return retentionadmin.New(f.Vault).Shred(f.T.Context(), retention.ShredRequest{DataSubject: subject, Expired: subject == "", Change: By})
}

// shreds requires that so many keys are shredded, and returns the record.
func (f *Fixture) shreds(subject string, keys int) uint64 {
	f.T.Helper()
	r, err := f.shred(subject)
	f.Must(err)
	if len(r.Shredded) != keys {
		f.T.Fatalf("shredded %d keys, expected %d: %+v", len(r.Shredded), keys, r)
	}
	if keys == 0 {
		return 0
	}
	return r.Shredded[0].Seq
}

func (f *Fixture) refusesShred(subject, reason string) {
	f.T.Helper()
	r, err := f.shred(subject)
	if !errors.Is(err, base.ErrDenied) || !errors.Is(err, retention.ErrRetained) || !strings.Contains(err.Error(), reason) || len(r.Shredded) > 0 || len(r.Blocked) == 0 {
		f.T.Fatalf("shredding gives %v and %+v, expected a refusal with %q", err, r, reason)
	}
}

func (f *Fixture) hold(matter string, kind retention.ScopeKind, value string) uint64 {
	f.T.Helper()
	seq, err := retentionadmin.New(f.Vault).PlaceHold(f.T.Context(), matter, retention.Scope{Kind: kind, Value: value}, By)
	f.Must(err)
	return seq
}

func (f *Fixture) release(matter string) {
	f.T.Helper()
	_, err := retentionadmin.New(f.Vault).ReleaseHold(f.T.Context(), matter, nil, By)
	f.Must(err)
}

func TestShreddingKeepsEveryProof(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Put("earlier", []byte("from before retention"), "", "")
	f.Class("trades", "6y", retention.Compliance, true)
	large := bytes.Repeat([]byte("a large trade "), 50_000)
	f.Put("t/1", []byte("a trade"), "trades", "c-4711")
	f.Put("t/2", large, "trades", "c-4711")
	f.Put("u/1", []byte("another"), "trades", "c-1")
	old, err := prove.Key(f.Vault.View(), []byte("t/1"))
	f.Must(err)
	f.hold("case-17", retention.OfPrefix, "t/")
	f.hold("case-18", retention.OfDataSubject, "c-4711")
	f.Reopen()
	f.reads("t/1", []byte("a trade"))
	f.reads("t/2", large)

	f.refusesShred("c-4711", "until 2036-01-15T12:00:00Z")
	f.Clock.Pass(6 * year)
	f.refusesShred("c-4711", `"case-17"`)
	f.release("case-17")
	f.refusesShred("c-4711", `"case-18"`)
	f.release("case-18")
	seq := f.shreds("c-4711", 2)

	for range 2 {
		f.erased("t/1", seq)
		f.erased("t/2", seq)
		f.reads("u/1", []byte("another"))
		f.reads("earlier", []byte("from before retention"))
		f.check()
		f.Reopen()
	}
	fresh, err := prove.Key(f.Vault.View(), []byte("t/1"))
	f.Must(err)
	verifier, err := proof.NewVerifier(f.Vault.VKeys()[0])
	f.Must(err)
	for _, file := range [][]byte{old, fresh} {
		_, err := verifier.Verify(file)
		f.Must(err)
	}
	if r, err := f.shred("c-4711"); err != nil || len(r.Shredded) != 0 || len(r.Earlier) != 2 || r.Earlier[0].Seq != seq {
		t.Errorf("a second request gives %+v, %v", r, err)
	}
	f.Put("t/1", []byte("the customer is back"), "trades", "c-4711")
	f.reads("t/1", []byte("the customer is back"))
	if _, err := f.shred("nobody"); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("an unknown subject gives %v", err)
	}
}

// Writers race with holds and shreds. A value that was acknowledged is readable or erased, and the log passes its check.
func TestShreddingWhileOthersWrite(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	f.Put("first", []byte("first"), "people", "busy")
	var writers sync.WaitGroup
	for w := range 8 {
		writers.Go(func() {
			for i := range 150 {
				key := fmt.Sprint(w, "/", i)
				_, err := f.TryPut(key, []byte(key), "people", []string{"busy", "quiet"}[w%2])
				if err != nil && (w%2 == 1 || !errors.Is(err, base.ErrBusy)) {
					t.Error(err)
				}
			}
		})
	}
	for range 10 {
		if _, err := f.shred("busy"); err != nil && !errors.Is(err, base.ErrConflict) {
			t.Error(err)
		}
	}
	writers.Wait()
	_, err := f.shred("busy")
	f.Must(err)
	for e, err := range f.Vault.View().List(ledger.Query{To: []byte("9")}) {
		f.Must(err)
		got, err := Get(f.Vault.View(), string(e.Key))
		if quiet := e.Key[0]%2 == 1; quiet && !bytes.Equal(got, e.Key) || !quiet && !errors.Is(err, retention.ErrErased) {
			t.Fatalf("key %s: %q, %v", e.Key, got, err)
		}
	}
	f.check()
}

// Hundreds of writers fill groups that are longer than a marker's window. A shred must still find every value.
func TestLongGroupsRenewTheirMarker(t *testing.T) {
	t.Parallel()
	const writers, each = 300, 4
	f := New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	var running sync.WaitGroup
	for w := range writers {
		running.Go(func() {
			for i := range each {
				if _, err := f.TryPut(fmt.Sprint(w, "/", i), nil, "people", "ann"); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
	f.check()
	if r, err := f.shred("ann"); err != nil || len(r.Shredded) != 1 || r.Shredded[0].Values != writers*each {
		t.Fatalf("%+v, %v", r, err)
	}
}
