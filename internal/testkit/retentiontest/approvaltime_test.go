package retentiontest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/scrub"
)

// Each reading of this clock takes a millisecond, so some approval expires between any two readings of a commit.
func TestAnApprovalThatExpiresDuringItsUseLeavesAValidLog(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Must(f.Store.Close())
	host := f.Host()
	host.Now = func() time.Time { f.Clock.Pass(time.Millisecond); return f.Clock.Now() }
	f.use(store.Open(t.Context(), host, f.Options, scrub.New))
	admin := disposal.RetentionOf(f.Vault)
	_, err := admin.SetApprovers(t.Context(), retention.Approvers{Actions: []retention.ActionKind{retention.ActionRelease}, Actors: []string{"carol"}}, By)
	f.Must(err)
	for left := range time.Duration(30) {
		matter, until := fmt.Sprint("case-", int(left)), f.Clock.Now().Add(time.Minute)
		_, err := admin.PlaceHold(t.Context(), matter, underPrefix(""), By)
		f.Must(err)
		_, err = admin.Approve(t.Context(), retention.Action{Kind: retention.ActionRelease, Target: "hold/" + matter}, until, retention.Change{Actor: "carol"})
		f.Must(err)
		f.Clock.Pass(until.Sub(f.Clock.Now()) - left*time.Millisecond)
		if _, err := admin.ReleaseHold(t.Context(), matter, nil, By); !errors.Is(err, base.ErrDenied) && (err != nil || left == 0) {
			t.Fatalf("%d ms before the expiry: %v", left, err)
		}
	}
	f.expectCleanCheck()
}
