package disposal_test

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/s3/object"
	"graven/internal/testkit/retentiontest"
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
	f.commit(func(_ *object.Bucket, tx *vault.Tx) error {
		return retentionadmin.SetPruneRules(tx, []retention.PruneRule{{Prefix: "r", ExpireDays: 9}, {ExpireDays: 1}})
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
	f.hide("restored", f.commit(func(b *object.Bucket, tx *vault.Tx) error {
		tx.Put([]byte(".graven-meta.00000001"), vault.Bytes(nil), vault.PutOptions{Type: "application/vnd.graven.tree+jsonl"})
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

// expectSpared makes a change after the objects "idle" and "spared" were found due, and requires that only the first is
// deleted. change gets the record of the current version of "spared". Each test makes one kind of change, because any
// conflict has all objects judged again.
func expectSpared(t *testing.T, change func(f *fixture, current uint64)) {
	t.Helper()
	f := lapsing(t)
	var current uint64
	for _, key := range []string{"idle", "spared", "spared"} {
		current = f.putObject(key, []byte(key), retention.Lock{})
	}
	f.Clock.Pass(2 * day)
	meanwhile := whilePlanning{ctx, sync.OnceFunc(func() { change(f, current) })}
	r, err := disposal.RetentionOf(f.Vault).Dispose(meanwhile, retention.DisposeRequest{Change: retentiontest.By})
	f.Must(err)
	if r.Deleted != 1 {
		t.Errorf("%d objects were deleted, expected 1", r.Deleted)
	}
	f.expectCurrent(false, "idle")
	f.expectCurrent(true, "spared")
}

func TestExpirationSparesAnObjectThatIsRewrittenMeanwhile(t *testing.T) {
	rewrite := func(f *fixture) uint64 { return f.putObject("spared", []byte("new"), retention.Lock{}) }
	t.Run("the new version is young", func(t *testing.T) {
		expectSpared(t, func(f *fixture, _ uint64) { rewrite(f) })
	})
	t.Run("the new version is due, but not planned", func(t *testing.T) {
		expectSpared(t, func(f *fixture, _ uint64) {
			rewrite(f)
			f.Clock.Pass(2 * day)
		})
	})
	t.Run("the new version is hidden again", func(t *testing.T) {
		expectSpared(t, func(f *fixture, _ uint64) { f.hide("spared", rewrite(f)) })
	})
}

func TestExpirationSparesAnObjectWhoseVersionIsHiddenMeanwhile(t *testing.T) {
	expectSpared(t, func(f *fixture, current uint64) { f.hide("spared", current) })
}

func TestExpirationSparesAnObjectWhoseRuleIsRemovedMeanwhile(t *testing.T) {
	expectSpared(t, func(f *fixture, _ uint64) {
		f.commit(func(_ *object.Bucket, tx *vault.Tx) error {
			return retentionadmin.SetPruneRules(tx, []retention.PruneRule{{Prefix: "idle", ExpireDays: 1}})
		})
	})
}

func TestExpirationOfOneClassSparesTheOthers(t *testing.T) {
	f := lapsing(t)
	f.Class("chosen", "1d", retention.Governance, false)
	f.Put("inside", []byte("a"), "chosen", "")
	f.Put("outside", []byte("b"), "", "")
	f.Clock.Pass(2 * day)
	_, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Class: "chosen", Change: retentiontest.By})
	f.Must(err)
	f.expectCurrent(false, "inside")
	f.expectCurrent(true, "outside")
}

func TestExpirationWaitsForTheMidnightAfterItsDays(t *testing.T) {
	f := lapsing(t)
	midnight := f.Clock.Now().Truncate(day).Add(day)
	f.Clock.Pass(midnight.Sub(f.Clock.Now()) + 12*time.Hour)
	f.putObject("key", []byte("written at noon"), retention.Lock{})
	f.Clock.Pass(36*time.Hour - time.Second)
	f.dispose(false)
	f.expectCurrent(true, "key")
	f.Clock.Pass(time.Second)
	f.dispose(false)
	f.expectCurrent(false, "key")
}
