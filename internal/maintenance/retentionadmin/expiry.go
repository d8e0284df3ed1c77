package retentionadmin

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
)

// Expiry counts the values whose retention has ended, or ends within a duration.
func (a *Admin) Expiry(ctx context.Context, prefix string, within time.Duration) (*retention.Expiry, error) {
	s, err := a.survey(prefix)
	if err != nil {
		return nil, err
	}
	type name struct {
		places.Place
		class string
		ended bool
	}
	e := &retention.Expiry{Seq: s.view.Seq(), Now: s.now, Before: s.now.Add(within), Groups: []retention.ExpiryGroup{}}
	selection := under(prefix)
	if prefix == "" && s.view.Policy().Retains() {
		if selection, err = s.reader.EndingBy(e.Before); err != nil {
			return nil, err
		}
	}
	numbers := map[name]int{}
	var failure error
	err = s.each(ctx, selection, func(at places.Place, u retain.Use, p retain.Protection) {
		rules, err := s.reader.UntilExpiry(u, p)
		failure = cmp.Or(failure, err)
		end, held := endOf(rules)
		if end.IsZero() || end.After(e.Before) || p.Kind.IsCompanion() { // a companion follows its value
			return
		}
		n := name{s.Bounded(at), p.Class, !s.now.Before(end)}
		if _, known := numbers[n]; !known {
			numbers[n] = len(e.Groups)
			e.Groups = append(e.Groups, retention.ExpiryGroup{Kind: n.Kind, Name: n.Name, Class: n.class, Ended: n.ended, First: end, Last: end})
		}
		g := &e.Groups[numbers[n]]
		if g.Values++; held {
			g.Held++
		}
		if end.Before(g.First) {
			g.First = end
		} else if end.After(g.Last) {
			g.Last = end
		}
	})
	if err = cmp.Or(err, failure); err != nil {
		return nil, err
	}
	slices.SortStableFunc(e.Groups, func(a, b retention.ExpiryGroup) int {
		return cmp.Or(a.First.Compare(b.First), strings.Compare(a.Name, b.Name))
	})
	return e, nil
}

// endOf returns when the last rule that is not a hold ends, or zero if there is none or one has no end.
func endOf(rules []retention.Rule) (end time.Time, held bool) {
	for _, r := range rules {
		switch {
		case r.Kind == retention.ByHold:
			held = true
		case r.Until.IsZero():
			return time.Time{}, held
		case r.Until.After(end):
			end = r.Until
		}
	}
	return end, held
}
