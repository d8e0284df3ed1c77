package retentionadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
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
	if err := vault.RefusedRule(retain.CheckEvent(s, a.vault.FirstKey)); err != nil {
		return 0, err
	}
	if err := a.reopenIfWritten(ctx, all, by); err != nil {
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

// reopenIfWritten reopens the scopes in which a value waits since their last event. The rule of the log takes another
// event only after that. A reopening that no event follows only keeps values longer.
func (a *Admin) reopenIfWritten(ctx context.Context, scopes []retention.Scope, by retention.Change) error {
	s, err := a.read()
	if err != nil {
		return err
	}
	if by.ID != "" {
		by.ID = retain.PreludeID(by.ID)
	}
	f := a.newFacts(by)
	for _, scope := range scopes {
		if waits, err := s.waitsSinceEvent(ctx, scope); err != nil {
			return err
		} else if waits {
			f.note(retain.ReopenPrefix+retain.ScopeText(scope), retain.Note{Reason: by.Reason}, nil)
		}
	}
	if f.Len() > 0 {
		_, err = a.commit(ctx, f)
	}
	return err
}

// waitsSinceEvent reports whether a scope that takes no event has a later value that waits for one.
func (s *state) waitsSinceEvent(ctx context.Context, scope retention.Scope) (bool, error) {
	if takes, err := retain.TakesEvent(s.view.Facts(), scope); takes || err != nil {
		return false, err
	}
	event, err := s.view.Facts().Fact(retain.EventPrefix + retain.ScopeText(scope))
	if err != nil {
		return false, err
	}
	reach, err := s.reader.Reach(scope)
	if err != nil {
		return false, err
	}
	search := s.view.Search(ctx)
	defer search.Close()
	for u, err := range retain.Selected(search, search.DefaultClass(), reach, event.Seq+1, s.view.Seq()) {
		var p retain.Protection
		if err == nil {
			p, err = s.reader.Protection(u)
		}
		if err != nil {
			return false, err
		}
		u.Class, u.Pseudonym = p.Class, p.Pseudonym
		if c := s.facts.Get(p.Class); c != nil && c.FromEvent && slices.Contains(s.facts.Scopes(&u, true), scope) {
			return true, nil
		}
	}
	return false, nil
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
