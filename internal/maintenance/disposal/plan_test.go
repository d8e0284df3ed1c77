package disposal_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/s3/object"
	"graven/internal/testkit/retentiontest"
)

// meanwhile is a context that calls write whenever the rule reads the log to judge a disposal's transaction.
type meanwhile struct {
	context.Context
	write func()
}

func (m meanwhile) Err() error {
	if calledBy(".JudgeAhead(") {
		m.write()
	}
	return nil
}

func TestBytesWrittenMeanwhileDropOut(t *testing.T) {
	const busy = 8
	f := pruning(t, false)
	var first []uint64
	for i := range busy + 1 {
		first = append(first, f.Put("cache", text(fmt.Sprint(i), 3000), "", ""))
	}
	f.put("cache", text("last", 3000), "", "")
	f.Clock.Pass(2 * day)
	again := 0
	r, err := disposal.RetentionOf(f.Vault).Dispose(meanwhile{ctx, func() {
		if again < busy {
			f.put(fmt.Sprint("again/", again), text(fmt.Sprint(again), 3000), "", "")
			again++
		}
	}}, retention.DisposeRequest{Change: retentiontest.By})
	f.Must(err)
	want := []retention.PlaceCount{{Kind: "prefix", Values: 1}}
	if len(r.Disposed) != 1 || len(r.Kept) != busy || !slices.Equal(r.Places, want) {
		t.Errorf("%d blocks went and %d stayed, with %+v", len(r.Disposed), len(r.Kept), r.Places)
	}
	for i, seq := range first {
		f.expectErased("cache", seq, i == busy)
	}
	f.sound()
}

func TestMarkerGoesWithItsVersions(t *testing.T) {
	f := pruning(t, false)
	f.commit(func(_ *object.Bucket, tx *vault.Tx) error {
		return retentionadmin.SetPruneRules(tx, []retention.PruneRule{{Markers: true}})
	})
	seq := f.putObject("a", text("a", 3000), retention.Lock{})
	f.commit(func(b *object.Bucket, tx *vault.Tx) error { return b.Deletion(tx).Mark([]byte("a"), nil) })
	f.Clock.Pass(2 * day)
	plan, done := f.dispose(true), f.dispose(false)
	if plan.Expired != 2 || done.Expired != 2 || plan.Freed != done.Freed {
		t.Errorf("the plan is %+v, and the result %+v", plan, done)
	}
	f.expectErased("a", seq, true)
}

func TestRemovingAMarkerRestartsNoDelay(t *testing.T) {
	f := roomy(t, 16)
	f.commit(func(_ *object.Bucket, tx *vault.Tx) error {
		return retentionadmin.SetPruneRules(tx, []retention.PruneRule{{After: retention.Period{Seconds: 10 * 86400}, Markers: true}})
	})
	seqs := map[string]uint64{}
	for key, size := range map[string]int{"early": 5000, "late": 60_000, "revived": 100} {
		seqs[key] = f.putObject(key, text(key, size), retention.Lock{})
	}
	mark := func(key string) uint64 {
		delete(f.values, key)
		return f.commit(func(b *object.Bucket, tx *vault.Tx) error { return b.Deletion(tx).Mark([]byte(key), nil) })
	}
	mark("early")
	f.hide("revived", mark("revived"))
	f.Clock.Pass(2 * day)
	mark("late")
	f.Clock.Pass(9 * day)
	if r := f.dispose(false); r.Expired != 2 || len(r.Disposed) > 0 {
		t.Fatalf("expected a hidden version and marker in a block that stays, got %+v", r)
	}
	f.hide("revived", seqs["revived"]) // it was current until now
	f.Clock.Pass(2 * day)
	f.disposeAsPlanned()
	for key, seq := range seqs {
		f.expectErased(key, seq, key != "revived")
	}
	f.sound()
}

func TestErasureIsAboutTheVersion(t *testing.T) {
	for _, size := range []int{900, 3000} {
		f, value := pruning(t, false), text("same", size)
		f.Class("long", "6y", retention.Compliance, false)
		f.Must(f.Vault.SealBlocks(ctx, []string{"main"}))
		erasedBy := map[uint64]uint64{f.Put("k", value, "long", ""): 0}
		pruned := f.Put("k", value, "main", "")
		erasedBy[f.Put("k", text("other", 3000), "long", "")] = 0
		f.Clock.Pass(2 * day)
		erasedBy[pruned] = f.dispose(false).Disposed[0].Seq
		erasedBy[f.Put("k", value, "main", "")] = 0
		for range 2 {
			for e, err := range f.Vault.View().History([]byte("k")) {
				f.Must(err)
				f.expectAnswers(e, erasedBy[e.Seq])
			}
			f.Reopen()
		}
	}
}

// expectAnswers requires that all ways to ask about a version name the record that erased it, or none for 0.
func (f *fixture) expectAnswers(e ledger.Entry, erasedBy uint64) {
	f.T.Helper()
	w := f.Vault.View()
	ops, err := w.Ops(e.Seq)
	f.Must(err)
	where, err := w.LocateEntry(e)
	f.Must(err)
	answers := map[string]error{"ReadValues": w.ReadValues([]ledger.Entry{e}, func(int, []byte) error { return nil }), "Locate": nil}
	_, answers["Value"] = w.Value(e)
	_, answers["ValueAt"] = w.ValueAt(e.Seq, &ops[0])
	if where.State != retention.Readable {
		answers["Locate"] = where.By
	}
	for way, err := range answers {
		var got uint64
		if by, is := errors.AsType[*retention.ErasedError](err); is {
			got, err = by.Seq, nil
		}
		if err != nil || got != erasedBy {
			f.T.Errorf("%s says that record %d erased the version of record %d, expected %d (error: %v)", way, got, e.Seq, erasedBy, err)
		}
	}
}
