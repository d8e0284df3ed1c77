package archive_test

import (
	"bytes"
	"testing"

	"graven/internal/copy/archive"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

func TestAHoldFollowsAMovedValue(t *testing.T) {
	f := newFixture(t)
	f.changed(retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, by))
	f.put("held", "", 100)
	for _, size := range []int{2000, 3900, 10} { // the first two fill the block
		f.put("replaced", "", size)
	}
	f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "held"}, by))
	f.backup()
	f.Clock.Pass(day)
	r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: by})
	if err != nil || len(r.Disposed) != 1 || r.Disposed[0].Moved != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	f.backup()
	if held := f.holding("held"); bytes.Contains(held[len(held)-1].Data, []byte(marker("replaced"))) {
		t.Fatal("the archive lacks the copy")
	}
	f.expectLock("the copy", f.lockOf("held"), archive.Lock{Hold: true})
	f.mustRestore(f.raided())
}
