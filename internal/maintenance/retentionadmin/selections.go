package retentionadmin

// A rule that covers less than its author meant would be found out only when the data is gone, so it is refused.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/keyprefix"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

func (a *Admin) checkBoundPrefix(b retention.Binding) error {
	facts, err := a.vault.View().Retention()
	if err != nil || b.Scope.Kind != retention.OfPrefix {
		return cmp.Or(err, a.checkTableName(b.Scope))
	}
	return vault.RefusedRule(keyprefix.CheckRule(b.Scope.Value, a.vault.FirstKey, func(other string) bool {
		bound := facts.KeyBinding([]byte(other))
		return bound != nil && bound.Class == b.Class
	}))
}

// checkTableName refuses a name that looks like a pattern or a list, unless a table has had it.
func (a *Admin) checkTableName(s retention.Scope) error {
	if s, _ = s.Dates(); s.Kind != retention.OfTable || !strings.ContainsAny(s.Value, "*?%,") && strings.TrimSpace(s.Value) == s.Value {
		return nil
	}
	if numbers, _, err := numbersOf(a.vault.View(), s.Value); err != nil || len(numbers) > 0 {
		return err
	}
	return fmt.Errorf("%w: there is no table %.80q, and a rule takes no wildcards and no list; name each table by itself", base.ErrInvalid, s.Value)
}

// checkHours refuses a prefix within a stream of events that no batch can have, such as events/app/2027-03/.
func (a *Admin) checkHours(s retention.Scope) error {
	s, _ = s.Dates()
	stream := events.StreamOf([]byte(s.Value))
	whole := events.KeyPrefix(stream)
	if s.Kind != retention.OfPrefix || stream == "" || s.Value == whole {
		return nil
	}
	if _, _, ok := events.HoursOf(s.Value[:min(len(s.Value), len(whole+"2027-03-01T14/"))]); ok {
		return nil
	}
	if _, err := a.vault.View().In(record.SpaceSystem).Get([]byte(events.Prefix + stream)); errors.Is(err, base.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	return fmt.Errorf("%w: no event can have the prefix %.120q; write a month as in %s2027-03, and a day as in %[3]s2027-03-01", base.ErrInvalid, s.Value, whole)
}

// checkKept refuses the scope of a hold or an extension if it is a mistake, or selects nothing and is not meant for later values.
func (a *Admin) checkKept(ctx context.Context, s retention.Scope, by retention.Change) error {
	empty, err := retain.CheckKept(s, a.vault.FirstKey, by.Future)
	if err = cmp.Or(err, a.checkTableName(s), a.checkHours(s)); err != nil || by.Future {
		return vault.RefusedRule(err)
	}
	if s, _ = s.Dates(); !empty {
		empty, err = a.namesNothing(ctx, s)
	}
	if err != nil || !empty {
		return err
	}
	return retain.NothingSelected(s, base.ErrNotFound)
}

// namesNothing reports whether a scope names a table or a data subject that the vault does not have.
func (a *Admin) namesNothing(ctx context.Context, s retention.Scope) (bool, error) {
	switch s.Kind {
	case retention.OfTable:
		numbers, _, err := numbersOf(a.vault.View(), s.Value)
		return len(numbers) == 0, err
	case retention.OfDataSubject:
		has, err := a.HasSubject(ctx, s.Value)
		return !has, err
	case retention.OfPseudonym:
		prefix := retain.SubjectPrefix + s.Value + "/"
		listing, err := a.vault.View().Facts().FirstFact(prefix, prefix)
		return listing.Seq == 0, err
	}
	return false, nil
}

// checkDates refuses a hold whose dates leave nothing of its selection, unless it is meant for later values.
func (a *Admin) checkDates(ctx context.Context, s retention.Scope, stored []retention.Scope, by retention.Change) error {
	inner, dates := s.Dates()
	if _, _, namesHours := retain.HeldHours(inner); dates.IsZero() && !namesHours || by.Future {
		return nil
	}
	w := a.vault.View()
	facts, err := w.Retention()
	var numbers []int64
	if err == nil && inner.Kind == retention.OfTable {
		numbers, _, err = numbersOf(w, inner.Value)
	}
	if err != nil {
		return err
	}
	search := w.Search(ctx)
	defer search.Close()
	if holds, err := facts.WouldHold(ctx, w.Facts(), search, search.DefaultClass(), stored, numbers); holds || err != nil {
		return err
	}
	return errreason.EmptyDates.Errorf("a value of %v: %w; dates select by the time of a write, by a file's own date and by the time of an event, so widen them or leave them out, "+
		"or add --future (in the API, future) if this is only for later values", s, base.ErrNotFound)
}

// checkEvent refuses the scope of an event if it is a mistake or selects nothing. Unlike a hold, an event covers no other
// Unicode spelling and no later value.
func (a *Admin) checkEvent(ctx context.Context, s retention.Scope, by retention.Change) error {
	if err := cmp.Or(retain.CheckEvent(s, a.vault.FirstKey), a.checkTableName(s)); err != nil || by.Future {
		return vault.RefusedRule(err)
	}
	empty, err := a.namesNothing(ctx, s)
	if s.Kind == retention.OfKey || s.Kind == retention.OfPrefix && s.Value != "" {
		var first string
		first, err = a.vault.FirstKey(s.Value, "")
		empty = first == "" || s.Kind == retention.OfKey && first != s.Value
	}
	if err != nil || !empty {
		return err
	}
	return fmt.Errorf("a value of %v: %w; check the spelling, because an event starts only the periods of values that are already stored", s, base.ErrNotFound)
}
