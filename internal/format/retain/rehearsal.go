package retain

// A command that makes several changes tries each of them first, so that a refusal leaves none of them written.

import (
	"cmp"
	"context"
	"slices"

	"graven/internal/format/record/retention"
)

type rehearsalKey struct{}

// Rehearsing returns a context in which a change of a hold, an extension, an event or a binding is only checked. Its
// result is record 0, or the refusal that the change would get now.
func Rehearsing(ctx context.Context) context.Context {
	return context.WithValue(ctx, rehearsalKey{}, true)
}

// IsRehearsal reports whether a context comes from [Rehearsing].
func IsRehearsal(ctx context.Context) bool { return ctx.Value(rehearsalKey{}) != nil }

// WouldHold reports whether new holds on some stored scopes would keep a value of the log. They must differ in no more than
// their pseudonyms. numbers are those of the table that they name. search is the same log, with its indexes.
func (s Classes) WouldHold(ctx context.Context, log, search Log, defaultClass string, scopes []retention.Scope, numbers []int64) (bool, error) {
	const matter = "proposed"
	only := &holdSet{byScope: map[retention.Scope][]hold{}}
	for _, scope := range scopes {
		if err := only.add(Fact{Key: HoldKey(matter, scope)}); err != nil {
			return false, err
		}
	}
	scope, dates := scopes[0].Dates()
	s = (&Proposal{Scope: scope}).apply(s, log.Next(), numbers)
	s.holds = &holdCache{}
	s.holds.set.Store(only)
	r, err := NewReader(log, s)
	if err != nil {
		return false, err
	}
	reach, err := r.Reach(scopes...)
	if err != nil {
		return false, err
	}
	older, err := lastRecord(log, func(seq uint64) (bool, error) {
		at, err := TimeOf(log, seq)
		return at.Before(dates.From), err
	})
	if err != nil {
		return false, err
	}
	for _, records := range [][2]uint64{{older + 1, log.Next() - 1}, {1, older}} { // an older record counts only by its own dates
		for u, err := range Selected(search, defaultClass, reach, records[0], records[1]) {
			var p Protection
			if err = cmp.Or(err, ctx.Err()); err == nil && (IsUsers(u.Op) || KindOf(u.Op) == Row) {
				p, err = r.Protection(u)
			}
			if err != nil || slices.ContainsFunc(p.Rules, func(r retention.Rule) bool { return r.Matter == matter }) {
				return err == nil, err
			}
		}
	}
	return false, nil
}
