package retentionadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/retain"
	"graven/record/retention"
)

// eventScopes returns the stored scope of an event or a reopening, and then those of a subject's former pseudonyms.
func (a *Admin) eventScopes(s retention.Scope) ([]retention.Scope, error) {
	all, err := a.allStored(s)
	if err != nil {
		return nil, err
	}
	facts, err := a.vault.View().Retention()
	if err == nil && !slices.ContainsFunc(facts.All(), func(c retention.Class) bool { return c.FromEvent }) {
		return nil, fmt.Errorf("%w: no class starts its period with an event", base.ErrInvalid)
	}
	return all, err
}

// Event implements [retention.Manager].
func (a *Admin) Event(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	all, err := a.eventScopes(s)
	if err != nil {
		return 0, err
	}
	f, w := a.newFacts(by), a.vault.View()
	for i, s := range all {
		takes, err := retain.TakesEvent(w.Facts(), s)
		if f.err = cmp.Or(f.err, err); takes || i == 0 { // the rule explains why the first cannot have one
			f.note(retain.EventPrefix+retain.ScopeText(s), retain.Note{Reason: by.Reason}, nil)
		}
	}
	f.track(w, all[0])
	return a.commit(ctx, f)
}

// Reopen implements [retention.Reopener].
func (a *Admin) Reopen(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	all, err := a.eventScopes(s)
	if err != nil {
		return 0, err
	}
	f, w, closed := a.newFacts(by), a.vault.View(), false
	for _, s := range all {
		may, err := retain.MayBeClosed(w.Facts(), s)
		if err != nil {
			return 0, err
		}
		closed = closed || may
		f.note(retain.ReopenPrefix+retain.ScopeText(s), retain.Note{Reason: by.Reason}, nil)
	}
	if !closed {
		return 0, fmt.Errorf("an event for %v: %w, so there is nothing to reopen; repeat the selection of the event", s, base.ErrNotFound)
	}
	f.track(w, all[0])
	return a.commit(ctx, f)
}
