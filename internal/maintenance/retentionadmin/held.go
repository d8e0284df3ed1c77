package retentionadmin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// The bounds of [Admin.HeldKeys]. Beyond them, a page of a walk through all keys costs less.
const (
	maxHeldKeys   = 10_000
	maxHeldValues = 200_000 // that are read to find them
)

// HeldKeys returns the users' keys of which a hold covers some version, sorted. complete is false if there are too many.
func (a *Admin) HeldKeys(ctx context.Context, w *ledger.View) (keys []string, complete bool, err error) {
	if !w.Policy().Retains() {
		return nil, true, nil
	}
	s, err := a.readAt(w)
	if err != nil {
		return nil, false, err
	}
	reach, err := s.reader.ReachOfFacts(retain.HoldPrefix)
	if err != nil {
		return nil, false, err
	}
	search := w.Search(ctx)
	defer search.Close()
	search.MaxKeys = maxHeldKeys
	records, err := search.Propose(reach, 1, w.Seq())
	if err != nil || records.Len() > maxHeldKeys {
		return nil, false, err
	}
	held, read := map[string]bool{}, 0
	for u, err := range retain.ValuesOf(search, search.DefaultClass(), nil, records) {
		var p retain.Protection
		if err = cmp.Or(err, ctx.Err()); err == nil && u.Op.Kind == record.OpPut && u.Op.Space == record.SpaceUser {
			p, err = s.reader.Protection(u)
		}
		if read++; err != nil || read > maxHeldValues || len(held) > maxHeldKeys {
			return nil, false, err
		}
		if slices.ContainsFunc(p.Rules, func(r retention.Rule) bool { return r.Kind == retention.ByHold }) {
			held[string(u.Op.Key)] = true
		}
	}
	return slices.Sorted(maps.Keys(held)), true, nil
}
