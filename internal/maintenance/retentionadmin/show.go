package retentionadmin

import (
	"context"
	"errors"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Show implements [retention.Manager].
func (a *Admin) Show(ctx context.Context, key []byte) ([]retention.Version, error) {
	return a.ShowPage(ctx, key, 0, 0)
}

// ShowPage is Show for the newest limit versions that were written before a record. 0 sets no bound on either.
func (a *Admin) ShowPage(ctx context.Context, key []byte, before, limit uint64) ([]retention.Version, error) {
	s, err := a.read()
	if err != nil {
		return nil, err
	}
	earlier := s.view
	if before > 0 {
		if earlier, err = s.view.At(min(before-1, s.view.Seq())); err != nil {
			return nil, err
		}
	}
	versions := []retention.Version{}
	for e, err := range earlier.History(key) {
		if before > 0 && errors.Is(err, base.ErrNotFound) {
			break
		}
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return nil, err
		}
		if !e.Live {
			continue
		}
		v, err := s.version(e)
		if err != nil {
			return nil, err
		}
		versions = append(versions, v)
		if uint64(len(versions)) == limit {
			break
		}
	}
	return versions, nil
}

func (s *state) version(e ledger.Entry) (retention.Version, error) {
	u, err := s.view.UseOf(e)
	if err != nil {
		return retention.Version{}, err
	}
	return s.versionOf(e, u)
}

func (s *state) versionOf(e ledger.Entry, u retain.Use) (retention.Version, error) {
	p, err := s.reader.Protection(u)
	v := retention.Version{Seq: e.Seq, N: e.N, Written: u.Time, Class: p.Class, Pseudonym: p.Pseudonym, Rules: []retention.Rule{}}
	if err != nil {
		return v, err
	}
	if p.DataKey != (encryption.KeyID{}) {
		v.DataKey = p.DataKey.String()
	}
	where, err := s.view.Locate(u)
	if err != nil {
		return v, err
	}
	v.State, v.Cause = where.State, where.Cause
	if where.State == retention.Erased {
		v.Erased = where.By
		return v, nil
	}
	v.Lost = where.By
	v.Rules = append(v.Rules, p.Rules...)
	v.Kept = slices.ContainsFunc(p.Rules, func(r retention.Rule) bool { return r.Binds(s.now) })
	v.Until, _ = endOf(p.Rules)
	if !s.facts.Get(p.Class).HasLimit() {
		return v, nil
	}
	rules, err := s.reader.UntilExpiry(u, p)
	v.Expires, _ = endOf(slices.DeleteFunc(rules, func(r retention.Rule) bool { return r.Kind != retention.ByPeriod }))
	return v, err
}
