package retentiontest

import (
	"errors"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

func TestTheDatesOfAHoldMustSelectSomething(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	write := func(key, subject string) time.Time {
		f.Clock.Pass(time.Hour)
		f.Put(key, nil, "people", subject)
		at, err := f.Vault.View().Time()
		f.Must(err)
		return at
	}
	f.Class("people", "none", retention.Governance, true)
	first, second := write("a/1", "ann"), write(mac+"/1", "bob")
	tx := &vault.Tx{}
	tx.Put([]byte("old/1"), vault.Bytes(nil), vault.PutOptions{Type: "text/plain; graven-date=20160301T120000Z"})
	f.mustCommit(tx)
	f.Clock.Pass(time.Hour)
	onlyRules := f.Clock.Now()
	f.Class("other", "1y", retention.Governance, false)
	ownDate, ann := time.Date(2016, 3, 1, 12, 0, 0, 0, time.UTC), retention.Scope{Kind: retention.OfDataSubject, Value: "ann"}
	const tick = time.Microsecond
	for s, selects := range map[retention.Scope]bool{
		underPrefix("a/").During(retention.Dates{From: first}):                                           true,
		underPrefix("a/").During(retention.Dates{From: first.Add(tick)}):                                 false,
		underPrefix("a/").During(retention.Dates{Before: first.Add(tick)}):                               true,
		underPrefix("a/").During(retention.Dates{Before: first}):                                         false,
		underPrefix("a/").During(retention.Dates{From: second, Before: second.AddDate(1, 0, 0)}):         false,
		underPrefix(typed + "/").During(retention.Dates{From: second}):                                   true,
		underPrefix("").During(retention.Dates{From: second}):                                            true,
		underPrefix("").During(retention.Dates{From: onlyRules}):                                         false,
		underPrefix("old/").During(retention.Dates{From: ownDate, Before: ownDate.Add(time.Second)}):     true,
		underPrefix("old/").During(retention.Dates{From: ownDate.AddDate(0, 0, -1), Before: ownDate}):    false,
		ann.During(retention.Dates{From: first}):                                                         true,
		ann.During(retention.Dates{From: second}):                                                        false,
		retention.Scope{Kind: retention.OfClass, Value: "other"}.During(retention.Dates{From: ownDate}):  false,
		retention.Scope{Kind: retention.OfClass, Value: "people"}.During(retention.Dates{From: ownDate}): true,
	} {
		by := counsel
		if by.Future = !selects; by.Future {
			f.refuses("a hold on "+s.String(), errreason.EmptyDates, func() error { return errOf(retentionadmin.New(f.Vault).PlaceHold(ctx, "proposed", s, counsel)) })
		}
		f.recorded(retentionadmin.New(f.Vault).PlaceHold(ctx, "proposed", s, by))
		f.refuses("a second hold on "+s.String(), errreason.AlreadyHeld, func() error { return errOf(retentionadmin.New(f.Vault).PlaceHold(ctx, "proposed", s, by)) })
	}
	// A file's own date may be later than its record, which the search then reaches last.
	tx, later := &vault.Tx{}, retention.Dates{From: time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)}
	tx.Put([]byte("early/1"), vault.Bytes(nil), vault.PutOptions{Type: "text/plain; graven-date=22000301T120000Z"})
	f.mustCommit(tx)
	f.recorded(retentionadmin.New(f.Vault).PlaceHold(ctx, "m", underPrefix("early/").During(later), counsel))
}

func TestAnEventMustSelectSomething(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	f.SetClass(retention.Class{Name: "accounts", Keep: retention.Period{Seconds: 60}, Mode: retention.Governance, Encrypt: true, FromEvent: true})
	f.Put("a/10", nil, "accounts", "ann")
	f.Put(mac+"/1", nil, "accounts", "ann")
	f.Class("plain", "none", retention.Governance, true)
	f.Put("a/0", nil, "plain", "cy")
	f.Put("c/1", nil, "plain", "cy")
	for s, selects := range map[retention.Scope]bool{
		underPrefix("a/"): true, underPrefix("b/"): false, underPrefix(""): true, underPrefix(mac + "/"): true, underPrefix(typed + "/"): false,
		{Kind: retention.OfKey, Value: "a/10"}: true, {Kind: retention.OfKey, Value: "a/1"}: false,
		{Kind: retention.OfDataSubject, Value: "ann"}: true, {Kind: retention.OfDataSubject, Value: "bob"}: false,
		{Kind: retention.OfTable, Value: "orders"}: false,
		// These select only values that wait for no event.
		{Kind: retention.OfKey, Value: "a/0"}: false, underPrefix("c/"): false, {Kind: retention.OfDataSubject, Value: "cy"}: false,
		{Kind: retention.OfClass, Value: "plain"}: false, {Kind: retention.OfClass, Value: "accounts"}: true,
	} {
		if selects {
			f.recorded(retentionadmin.New(f.Vault).Event(ctx, s, counsel))
		} else {
			f.refuses("an event for "+s.String(), base.ErrNotFound, func() error { return errOf(retentionadmin.New(f.Vault).Event(ctx, s, counsel)) })
		}
	}
}

func TestARehearsalGivesTheRefusalAndWritesNothing(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	r, trial := disposal.RetentionOf(f.Vault), retain.Rehearsing(ctx)
	f.SetClass(retention.Class{Name: "accounts", Keep: retention.Period{Seconds: 60}, Mode: retention.Governance, FromEvent: true})
	a, b, soon := underPrefix("a/"), underPrefix("b/"), f.Clock.Now().Add(time.Hour)
	f.Put("a/1", nil, "accounts", "")
	f.Put("b/1", nil, "accounts", "")
	f.recorded(r.Event(ctx, a, counsel))
	f.Put("a/2", nil, "accounts", "") // the next event needs a reopening
	f.recorded(r.PlaceHold(ctx, "m", a, counsel))
	f.recorded(r.Extend(ctx, a, soon.Add(time.Hour), counsel))
	f.recorded(r.Bind(ctx, retention.Binding{Class: "accounts", Scope: a}, counsel))
	override := counsel
	override.Override = true
	size := f.Vault.View().Size()
	if err := errors.Join(errOf(r.PlaceHold(trial, "m", b, counsel)), errOf(r.ReleaseHold(trial, "m", nil, counsel)), errOf(r.Extend(trial, b, soon, counsel)),
		errOf(r.Event(trial, a, counsel)), errOf(r.Event(trial, b, counsel)), errOf(r.Reopen(trial, a, counsel)),
		errOf(r.Bind(trial, retention.Binding{Class: "accounts", Scope: b}, counsel)), errOf(r.Unbind(trial, a, override))); err != nil || f.Vault.View().Size() != size {
		t.Errorf("the rehearsals give %v, and wrote %d records", err, f.Vault.View().Size()-size)
	}
	f.refuses("a shorter extension", errreason.PeriodFixed, func() error { return errOf(r.Extend(trial, a, soon, counsel)) })
	f.refuses("the removal of no binding", base.ErrNotFound, func() error { return errOf(r.Unbind(trial, b, override)) })

	f.recorded(r.SetApprovers(ctx, retention.Approvers{Actors: []string{"carol"}, Actions: []retention.ActionKind{retention.ActionRelease, retention.ActionShred}}, counsel))
	f.refuses("a release", errreason.NeedsApproval, func() error { return errOf(r.ReleaseHold(trial, "m", nil, counsel)) })
	f.refuses("a first event", errreason.NeedsApproval, func() error { return errOf(r.Event(trial, b, counsel)) })
	f.refuses("a second event", errreason.NeedsApproval, func() error { return errOf(r.Event(trial, a, counsel)) })
	f.refuses("a second event that is not rehearsed", errreason.NeedsApproval, func() error { return errOf(r.Event(ctx, a, counsel)) })

	policy, number := f.Vault.Policy()
	policy.Refuse = true
	f.Must(errOf(f.Vault.SetPolicy(ctx, policy, number)))
	f.refuses("a hold of an actor that the policy does not list", base.ErrDenied, func() error { return errOf(r.PlaceHold(trial, "m", b, counsel)) })
}

// Verifiers refuse such a record, so only a rehearsal may judge the two together.
func TestAnEventCannotShareARecordWithItsReopening(t *testing.T) {
	t.Parallel()
	f, ctx, s := New(t, base.Options{}), t.Context(), underPrefix("a/")
	f.SetClass(retention.Class{Name: "accounts", Keep: retention.Period{Seconds: 60}, Mode: retention.Governance, FromEvent: true})
	f.recorded(retentionadmin.New(f.Vault).Event(ctx, s, By))
	note, err := retain.Note{}.Encode()
	f.Must(err)
	tx := &vault.Tx{}
	tx.AllowFacts()
	tx.In(record.SpaceSystem)
	for _, prefix := range []string{retain.EventPrefix, retain.ReopenPrefix} {
		tx.Put([]byte(prefix+retain.ScopeText(s)), vault.Bytes(note), vault.PutOptions{Type: "application/json"})
	}
	f.refuses("both facts", errreason.PeriodFixed, func() error { return errOf(f.Vault.Commit(ctx, tx)) })
}
