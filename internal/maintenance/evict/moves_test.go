package evict_test

import (
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

// withSurvivor returns a vault with a sealed block in which only the value of write is not due.
func withSurvivor(t *testing.T, write func(*fixture)) *fixture {
	f := newFixture(t)
	class := retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}
	_, err := retentionadmin.New(f.Vault).SetClass(ctx, class, retentiontest.By)
	f.Must(err)
	write(f)
	for _, size := range []int{2000, 2001, 2002, 3000} {
		f.put("replaced", size, "")
	}
	f.upload("main")
	f.Clock.Pass(time.Minute)
	return f
}

func (f *fixture) wantMoves(blocks int) {
	f.T.Helper()
	r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: retentiontest.By})
	if err != nil || len(r.Disposed) != blocks {
		f.T.Fatalf("the disposal gives %+v and %v, expected %d blocks", r, err, blocks)
	}
	f.upload()
}

func TestSurvivorsAreEvictedLikeOtherValues(t *testing.T) {
	put := func(f *fixture) { f.put("survivor", 1800, "") }
	withSurvivor(t, put).evict().wantMoves(0)

	f := withSurvivor(t, put)
	f.wantMoves(1)
	if file := f.evict().onDisk("<survivor 0>"); file != "" {
		t.Errorf("%s is not evicted", file)
	}
	f.reopen()
	f.Must(f.unsound())
	f.archive.down = true
	f.putSystem("twin", f.values["survivor"])
	_, err := f.getSystem("twin")
	f.Must(err)

	f = withSurvivor(t, func(f *fixture) { f.putSystem("setting", text("setting", 1800)) })
	f.wantMoves(1)
	f.evict().archive.down = true
	_, err = f.getSystem("setting")
	f.Must(err)
}
