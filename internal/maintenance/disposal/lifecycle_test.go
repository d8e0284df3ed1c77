package disposal_test

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"graven"
	"graven/internal/format/retain"
	"graven/internal/testkit/retentiontest"
	"graven/record/retention"
	"graven/server/s3/object"
)

func TestExpirationVector(t *testing.T) {
	note := retain.Note{Prune: []retention.PruneRule{{Prefix: "logs/", After: retention.Period{Seconds: 86400}, ExpireDays: 30}}}
	if text, err := note.Encode(); err != nil || !bytes.Equal(text, vector(t, "prune/expiration.json")) {
		t.Errorf("%s, %v", text, err)
	}
}

// lapsing returns a vault whose rules delete every key after a day.
func lapsing(t *testing.T) *fixture {
	f := newFixture(t)
	f.commit(func(_ *object.Bucket, tx *graven.Tx) error {
		return tx.SetPruneRules([]retention.PruneRule{{Prefix: "r", ExpireDays: 9}, {ExpireDays: 1}})
	})
	if policy, _ := f.Vault.Policy(); !slices.Contains(policy.Features, retain.MoveFeature) {
		t.Fatalf("the policy has only the features %q", policy.Features)
	}
	return f
}

func (f *fixture) expectCurrent(live bool, keys ...string) {
	f.T.Helper()
	for _, key := range keys {
		if e, err := object.Open(f.Vault).Current([]byte(key)); err != nil || e.Live != live {
			f.T.Errorf("%s is live: %v, expected %v (error: %v)", key, e.Live, live, err)
		}
	}
}

func TestExpirationLeavesWhatMustStayCurrent(t *testing.T) {
	f := lapsing(t)
	policy, number := f.Vault.Policy()
	policy.Once = []string{"once/"}
	_, err := f.Vault.SetPolicy(ctx, policy, number)
	f.Must(err)
	for _, key := range []string{"plain", "restored", "once/a", retain.LanePrefix + "a"} {
		f.Put(key, []byte(key), "", "")
	}
	locked := f.putObject("locked", []byte("v"), retention.Lock{Mode: retention.Compliance, Until: f.Clock.Now().Add(9 * day)})
	f.hide("restored", f.commit(func(b *object.Bucket, tx *graven.Tx) error {
		tx.Put([]byte(".graven-meta.00000001"), graven.Bytes(nil), graven.PutOptions{Type: "application/vnd.graven.tree+jsonl"})
		return b.Deletion(tx).Mark([]byte("restored"), nil)
	}))
	f.Clock.SetWrong(2 * day)
	if r := f.dispose(true); r.Deleted != 0 {
		t.Errorf("a jump of the clock deletes %d objects", r.Deleted)
	}
	f.Clock.SetWrong(0)
	f.Clock.Pass(2 * day)
	if plan, done, again := f.dispose(true), f.dispose(false), f.dispose(false); plan.Deleted != 3 || done.Deleted != 3 || again.Deleted != 0 {
		t.Errorf("%d objects were planned, %d deleted, and then %d more", plan.Deleted, done.Deleted, again.Deleted)
	}
	f.expectCurrent(false, "plain", "restored", "locked")
	f.expectCurrent(true, "once/a", retain.LanePrefix+"a", ".graven-meta.00000001")
	f.expectErased("locked", locked, false)
}

// whilePlanning is a context that calls next before each object is judged for its age.
type whilePlanning struct {
	context.Context
	next func()
}

func (w whilePlanning) Err() error {
	if calledBy(").lapses") {
		w.next()
	}
	return nil
}

func TestExpirationSparesAnObjectThatChangesMeanwhile(t *testing.T) {
	f := lapsing(t)
	var last uint64
	for _, key := range []string{"idle", "written", "hidden", "hidden"} {
		last = f.putObject(key, []byte(key), retention.Lock{})
	}
	f.Clock.Pass(2 * day)
	r, err := f.Vault.Retention().Dispose(whilePlanning{ctx, func() {
		if last != 0 {
			f.putObject("written", []byte("new"), retention.Lock{})
			f.hide("hidden", last)
			last = 0
		}
	}}, retention.DisposeRequest{Change: retentiontest.By})
	f.Must(err)
	if r.Deleted != 1 {
		t.Errorf("%d objects were deleted", r.Deleted)
	}
	f.expectCurrent(false, "idle")
	f.expectCurrent(true, "written", "hidden")
}
