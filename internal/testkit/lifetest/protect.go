package lifetest

import (
	"maps"
	"slices"
	"strings"
	"time"

	"graven/internal/testkit/lifetest/model"
)

func (s *site) protect() {
	if len(s.model.Holds) > 0 && s.oneIn(2) {
		s.release(pick(s.life, s.matters()...))
	}
	scope := s.anyScope()
	if s.oneIn(4) {
		s.extend(scope)
	} else {
		s.hold(scope)
	}
}

// anyScope returns one that covers some version.
func (s *site) anyScope() model.Scope {
	v := pick(s.life, s.model.Values()...)
	own, around := model.Scope{By: "key", Value: v.Name}, model.Scope{By: "prefix", Value: v.Name[:strings.LastIndex(v.Name, "/")+1]}
	if v.Kind == model.Row {
		own = model.Scope{By: "table", Value: v.Place}
		around = own
	}
	return pick(s.life, own, own, around, model.Scope{By: "class", Value: v.Class}, about(pick(s.life, people...)))
}

func about(person string) model.Scope { return model.Scope{By: "data-subject", Value: person} }

func (s *site) matters() []string { return slices.Sorted(maps.Keys(s.model.Holds)) }

func (s *site) hold(scope model.Scope) {
	matter := s.unique("matter")
	args := []string{"hold", "place", matter, "--" + scope.By, scope.Value, "--future", "--reason", "subpoena"}
	if !scope.Before.IsZero() {
		args = append(args, "--since", scope.Since.Format(time.RFC3339), "--until", scope.Before.Add(-time.Second).Format(time.RFC3339))
	}
	s.run(args...)
	s.model.Holds[matter] = scope
	s.counts["hold"]++
}

func (s *site) release(matters ...string) {
	for _, matter := range matters {
		s.run("hold", "release", matter, "--reason", "settled")
		delete(s.model.Holds, matter)
		s.counts["release"]++
	}
}

func (s *site) extend(scope model.Scope) {
	until := s.now().Add(9 * day).Truncate(time.Second)
	s.run("retention", "extend", "--"+scope.By, scope.Value, "--future", "--until", until.UTC().Format(time.RFC3339))
	s.model.Extensions[scope] = until
	s.counts["extension"]++
}
