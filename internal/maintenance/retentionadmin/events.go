package retentionadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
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
	if err := a.checkEvent(ctx, s, by); err != nil {
		return 0, err
	}
	if !by.Future {
		if err := a.refuseIdleEvent(ctx, s, all); err != nil {
			return 0, err
		}
	}
	written, err := a.writtenSinceEvent(ctx, all)
	if err != nil {
		return 0, err
	}
	event := func() *facts {
		f, w := a.newFacts(by), a.vault.View()
		for i, s := range all {
			takes, err := retain.TakesEvent(w.Facts(), s)
			if f.err = cmp.Or(f.err, err); takes || i == 0 || slices.Contains(written, s) { // the rule explains why the first cannot have one
				f.note(retain.EventPrefix+retain.ScopeText(s), retain.Note{Reason: by.Reason}, nil)
			}
		}
		f.track(w, all[0])
		return f
	}
	if len(written) == 0 {
		return a.commitScoped(ctx, event())
	}
	// The rule of the log takes another event only after a reopening. Both are judged first, so that a refusal writes neither.
	// A crash between them leaves a reopening, which only keeps values longer.
	both := event().reopen(written, by)
	if err := cmp.Or(both.err, a.vault.JudgeFacts(&both.Tx)); err != nil {
		return 0, err
	}
	prelude := by
	if by.ID != "" {
		prelude.ID = retain.PreludeID(by.ID)
	}
	if _, err := a.commitScoped(ctx, a.newFacts(prelude).reopen(written, by)); err != nil || retain.IsRehearsal(ctx) {
		return 0, err
	}
	return a.commit(ctx, event())
}

func (f *facts) reopen(scopes []retention.Scope, by retention.Change) *facts {
	for _, s := range scopes {
		f.note(retain.ReopenPrefix+retain.ScopeText(s), retain.Note{Reason: by.Reason}, nil)
	}
	return f
}

// writtenSinceEvent returns the scopes in which a value waits since their last event.
func (a *Admin) writtenSinceEvent(ctx context.Context, scopes []retention.Scope) (written []retention.Scope, err error) {
	s, err := a.read()
	if err != nil {
		return nil, err
	}
	for _, scope := range scopes {
		if waits, err := s.waitsSinceEvent(ctx, scope); err != nil {
			return nil, err
		} else if waits {
			written = append(written, scope)
		}
	}
	return written, nil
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
	return s.awaitsEvent(ctx, scope, event.Seq+1)
}

// awaitsEvent reports whether a stored scope selects a value of a class whose period starts with an event, from a record on.
func (s *state) awaitsEvent(ctx context.Context, scope retention.Scope, first uint64) (bool, error) {
	reach, err := s.reader.Reach(scope)
	var tables []int64
	if err == nil && scope.Kind == retention.OfTable { // the facts know a table only once a rule has named it
		tables, _, err = numbersOf(s.view, scope.Value)
	}
	if err != nil {
		return false, err
	}
	for _, number := range tables {
		reach = append(reach, retain.Criterion{By: retain.ByTable, Table: number})
	}
	search := s.view.Search(ctx)
	defer search.Close()
	for u, err := range retain.Selected(search, search.DefaultClass(), reach, first, s.view.Seq()) {
		var p retain.Protection
		if err == nil {
			p, err = s.reader.Protection(u)
		}
		if err != nil {
			return false, err
		}
		u.Class, u.Pseudonym = p.Class, p.Pseudonym
		table, isRow := retain.TableOf(u.Op)
		if c := s.facts.Get(p.Class); c != nil && c.FromEvent && (isRow && slices.Contains(tables, table) || slices.Contains(s.facts.Scopes(&u, true), scope)) {
			return true, nil
		}
	}
	return false, nil
}

// refuseIdleEvent refuses an event that would start no period. scopes are the stored forms of named.
func (a *Admin) refuseIdleEvent(ctx context.Context, named retention.Scope, scopes []retention.Scope) error {
	s, err := a.read()
	if err != nil {
		return err
	}
	for _, scope := range scopes {
		if waits, err := s.awaitsEvent(ctx, scope, 1); waits || err != nil {
			return err
		}
	}
	return fmt.Errorf("a value of %v in a class that was set with --from-event: %w, so an event would start no period", named, base.ErrNotFound)
}

// Reopen implements [retention.Administrator].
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
	return a.commitScoped(ctx, f)
}
