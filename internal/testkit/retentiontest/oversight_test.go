package retentiontest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

// After a jump the vault trusts an earlier time than it gives its records. A check knows only the record's.
func TestApprovalExpiresByTheRecordsTime(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	r := disposal.RetentionOf(f.Vault)
	done := func(_ uint64, err error) { f.Must(err) }
	done(r.PlaceHold(ctx, "m", retention.Scope{Kind: retention.OfPrefix}, By))
	done(r.SetApprovers(ctx, retention.Approvers{Actions: []retention.ActionKind{retention.ActionRelease}, Actors: []string{"second"}}, By))
	done(r.Approve(ctx, retention.Action{Kind: retention.ActionRelease, Target: "hold/m"}, f.Clock.Now().Add(time.Hour), retention.Change{Actor: "second"}))
	f.Clock.SetWrong(2 * time.Hour)
	if _, err := r.ReleaseHold(ctx, "m", nil, By); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a release after the expiry: %v", err)
	}
}

// Otherwise one actor could give the default class a period of a second, and dispose of its values.
func TestFirstPeriodNeedsApproval(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	r := disposal.RetentionOf(f.Vault)
	_, err := r.SetApprovers(t.Context(), retention.Approvers{Actions: []retention.ActionKind{retention.ActionShred}, Actors: []string{"second"}}, By)
	f.Must(err)
	_, err = r.SetClass(t.Context(), retention.Class{Name: "main", Mode: retention.Governance, Keep: retention.Period{Seconds: 1}}, By)
	if !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), "approve override class/main") {
		t.Errorf("the first period: %v", err)
	}
	f.Class("people", "none", retention.Governance, true)
}

func TestCoverageIsBoundedAndNamesUnknownValues(t *testing.T) {
	t.Parallel()
	f, tx := New(t, base.Options{}), &vault.Tx{}
	for i := range retention.MaxGroups + 5 {
		tx.Put(fmt.Appendf(nil, "%d/a", i), vault.Bytes(nil), vault.PutOptions{})
	}
	tx.In(0x70)
	tx.Put([]byte("k"), vault.Bytes(nil), vault.PutOptions{})
	_, err := f.Vault.Commit(t.Context(), tx)
	f.Must(err)
	c, err := retentionadmin.New(f.Vault).Coverage(t.Context(), "")
	f.Must(err)
	first, last := c.Groups[0], c.Groups[len(c.Groups)-1]
	if len(c.Groups) != retention.MaxGroups+2 || first.Kind != "other prefixes" || first.Clear != 5 || last.Kind != "unknown" || last.Name != "space 70" {
		t.Errorf("%d groups, from %+v to %+v", len(c.Groups), first, last)
	}
}
