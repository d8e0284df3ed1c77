package retentionadmin

import (
	"cmp"
	"context"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
)

// Effect counts the stored values that an override or a release would make due.
func (a *Admin) Effect(ctx context.Context, action retention.Action) (*retention.Effect, error) {
	p, err := retain.ParseProposal(action)
	if err != nil {
		return nil, invalid(err)
	}
	s, err := a.read()
	if err != nil {
		return nil, err
	}
	var numbers []int64
	if p.Scope.Kind == retention.OfTable {
		if numbers, _, err = numbersOf(s.view, p.Scope.Value); err != nil {
			return nil, err
		}
	}
	forecast, err := s.facts.Forecast(s.view.Facts().(retain.VaultLog), p, numbers, a.vault.Clock().Trusted())
	if err != nil {
		return nil, err
	}
	c := &effectCount{state: s, forecast: forecast, tally: places.NewTally(s.view)}
	if err := c.addAll(ctx); err != nil {
		return nil, err
	}
	return &retention.Effect{Seq: s.view.Seq(), Now: s.now, Due: c.due, Later: c.later, Unkept: c.unkept, Deleted: c.deleted}, nil
}

// refuseDue refuses new rules of a class that make stored values due at once, unless the change has an override. earlier may be nil.
func (a *Admin) refuseDue(ctx context.Context, c retention.Class, earlier *retention.Class, by retention.Change) error {
	if by.Override || earlier != nil && c.Weakens(earlier) != "" { // the rule refuses that with its own reason
		return nil
	}
	effect, err := a.Effect(ctx, retain.OverrideAction(retain.ClassPrefix+c.Name, &retain.Note{Class: &c}))
	if err != nil || len(effect.Due) == 0 {
		return err
	}
	var values uint64
	for _, p := range effect.Due {
		values += p.Values
	}
	return errreason.NeedsOverride.Errorf("%w: these rules of class %q make stored values (%d) due for destruction at once, "+
		"so this change requires an override with a reason", base.ErrDenied, c.Name, values)
}

// effectCount is a [retention.Effect] under construction.
type effectCount struct {
	*state
	forecast                    *retain.Forecast
	tally                       *places.Tally
	due, later, unkept, deleted places.Counts
}

func (c *effectCount) addAll(ctx context.Context) error {
	if c.forecast.Harmless() || c.isUnused(c.forecast.NewClass()) {
		return nil
	}
	reach, err := c.forecast.Reach()
	if err != nil {
		return err
	}
	search := c.view.Search(ctx)
	defer search.Close()
	for u, err := range search.Values(reach) {
		if err = cmp.Or(err, ctx.Err()); err == nil {
			err = c.add(u)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isUnused reports whether a name is that of a class in which nothing was ever stored, and nothing can be yet.
func (c *effectCount) isUnused(class string) bool {
	return class != "" && !slices.Contains(c.view.Policy().Classes, class) && !slices.Contains(c.view.Ledger().Blocks.Classes(), class)
}

func (c *effectCount) add(u retain.Use) error {
	switch outcome, err := c.forecast.Of(u); {
	case err != nil:
		return err
	case outcome == retain.DueNow:
		return c.tally.AddTo(&c.due, u)
	case outcome == retain.DueLater:
		return c.tally.AddTo(&c.later, u)
	case outcome == retain.Unkept:
		return c.tally.AddTo(&c.unkept, u)
	case outcome == retain.Rewritten:
		return c.addCurrent(&c.later, u)
	case outcome == retain.Lapses && retain.CanLapse(&c.view.Policy().Policy, u.Op.Key, u.Op.Type):
		return c.addCurrent(&c.deleted, u)
	}
	return nil
}

func (c *effectCount) addCurrent(sum *places.Counts, u retain.Use) error {
	var one places.Counts
	err := c.tally.AddTo(&one, u)
	if one.Current() > 0 {
		sum.Add(one...)
	}
	return err
}
