package retentionadmin

import (
	"cmp"
	"context"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
	"graven/internal/util/progress"
)

// survey visits the values of one view.
type survey struct {
	*state
	*places.Namer
}

func (a *Admin) survey(prefix string) (s *survey, err error) {
	s = &survey{}
	if s.state, err = a.read(); err == nil {
		s.Namer, err = places.NewNamer(s.view, prefix)
	}
	return s, err
}

// under selects the keys with a prefix, or all values if it is empty.
func under(prefix string) retain.Selection {
	if prefix == "" {
		return retain.Selection{{By: retain.Everything}}
	}
	return retain.Selection{{By: retain.ByPrefix, Space: record.SpaceUser, Key: []byte(prefix)}}
}

// each visits the values that are counted and not erased. It may leave out those that are not selected.
func (s *survey) each(ctx context.Context, selection retain.Selection, visit func(places.Place, retain.Use, retain.Protection)) error {
	search := s.view.Search(ctx)
	defer search.Close()
	show := progress.Of(ctx)
	for u, err := range search.Values(selection) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		show(u.Seq, s.view.Seq())
		at := s.Of(u.Op)
		if at.Kind == "" {
			continue
		}
		p, err := s.reader.Protection(u)
		var disposed *retention.ErasedError
		if err == nil && !p.Shredded {
			disposed, err = s.view.Disposed(u)
		}
		if err != nil {
			return err
		}
		if !p.Shredded && disposed == nil {
			visit(at, u, p)
		}
	}
	return nil
}
