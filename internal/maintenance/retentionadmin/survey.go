package retentionadmin

import (
	"cmp"
	"context"

	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
	"graven/record/retention"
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

// each visits the values that are counted and not erased.
func (s *survey) each(ctx context.Context, visit func(places.Place, retain.Use, retain.Protection)) error {
	for u, err := range retain.Values(s.view.Facts(), s.view.Ledger().Genesis.Class, nil, 1, s.view.Seq()) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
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
