package retentionadmin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
)

// Coverage implements [retention.Administrator].
func (a *Admin) Coverage(ctx context.Context, prefix string) (*retention.Coverage, error) {
	s, err := a.survey(prefix)
	if err != nil {
		return nil, err
	}
	groups := map[places.Place]*retention.CoverageGroup{}
	err = s.each(ctx, under(prefix), func(at places.Place, u retain.Use, p retain.Protection) {
		if at = s.Bounded(at); groups[at] == nil {
			groups[at] = &retention.CoverageGroup{Kind: at.Kind, Name: at.Name}
		}
		s.count(groups[at], u, p)
	})
	if err != nil {
		return nil, err
	}
	c := &retention.Coverage{Seq: s.view.Seq(), Groups: []retention.CoverageGroup{}}
	for _, g := range groups {
		if c.Values += g.Values; g.Clear+g.NoSubject+g.NotKept+g.Unbound+g.BeforeBinding > 0 {
			c.Groups = append(c.Groups, *g)
		}
	}
	slices.SortFunc(c.Groups, func(a, b retention.CoverageGroup) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
	})
	return c, nil
}

func (s *survey) count(g *retention.CoverageGroup, u retain.Use, p retain.Protection) {
	if g.Values++; p.DataKey == (encryption.KeyID{}) {
		g.Clear++
	}
	hasSubject := p.Pseudonym != "" || retain.IsShared(u.Op)
	if !hasSubject || u.Op.Type != events.PointerType && s.reader.StandsIn(u.Op, p.Pseudonym) {
		g.NoSubject++
	}
	if !slices.ContainsFunc(p.Rules, func(r retention.Rule) bool { return r.Binds(s.now) }) {
		g.NotKept++
	}
	switch b := s.facts.BindingOf(u.Op); {
	case p.Kind.IsCompanion(): // it follows its value
	case b == nil:
		g.Unbound++
	case p.Class != b.Class, s.facts.Encrypts(b.Class) && p.DataKey == encryption.KeyID{}, b.NeedsSubject() && !hasSubject:
		g.BeforeBinding++ // the rule has refused such values since
	}
}
