package evict_test

import (
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func TestDisposalOfAnEvictedBlockFreesNoValues(t *testing.T) {
	f := newFixture(t)
	class := retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}
	_, err := retentionadmin.New(f.Vault).SetClass(ctx, class, retentiontest.By)
	f.Must(err)
	f.put("replaced", 40_000, "")
	f.put("replaced", 40_001, "")
	f.upload("main")
	f.evict().Clock.Pass(time.Minute)
	for _, dryRun := range []bool{true, false} {
		r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{DryRun: dryRun, Change: retentiontest.By})
		if f.Must(err); len(r.Disposed) != 1 || r.Disposed[0].Bytes != 40_000 || r.Freed > 4096 {
			t.Errorf("dry run %t: the report is %+v, but only a stub was on the disk", dryRun, r)
		}
	}
}
