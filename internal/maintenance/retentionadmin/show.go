package retentionadmin

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/encryption"
	"graven/record/retention"
)

// Show implements [retention.Manager].
func (a *Admin) Show(ctx context.Context, key []byte) ([]retention.Version, error) {
	s, err := a.read()
	if err != nil {
		return nil, err
	}
	versions := []retention.Version{}
	for e, err := range s.view.History(key) {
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
	}
	return versions, nil
}

func (s *state) version(e ledger.Entry) (retention.Version, error) {
	u, err := s.useOf(e)
	if err != nil {
		return retention.Version{}, err
	}
	p, err := s.reader.Protection(u)
	v := retention.Version{Seq: e.Seq, N: e.N, Written: u.Time, Class: p.Class, Pseudonym: p.Pseudonym, Rules: []retention.Rule{}}
	if err != nil {
		return v, err
	}
	if p.DataKey != (encryption.KeyID{}) {
		v.DataKey = p.DataKey.String()
		if v.Erased, err = s.view.Ledger().DataKeys.Shredded(p.DataKey); err != nil || v.Erased != nil {
			return v, err
		}
	}
	if v.Erased, err = s.view.Disposed(u); err != nil || v.Erased != nil {
		return v, err
	}
	v.Rules = append(v.Rules, p.Rules...)
	v.Kept = slices.ContainsFunc(p.Rules, func(r retention.Rule) bool { return r.Binds(s.now) })
	v.Until = lastEnd(p.Rules)
	return v, nil
}

// lastEnd returns when the last period ends, or zero if one has no end. Holds are no periods.
func lastEnd(rules []retention.Rule) (end time.Time) {
	for _, r := range rules {
		if r.Kind != retention.ByHold && r.Until.IsZero() {
			return time.Time{}
		}
		if r.Until.After(end) {
			end = r.Until
		}
	}
	return end
}

// useOf returns a version with the class of its transaction.
func (s *state) useOf(e ledger.Entry) (u retain.Use, err error) {
	line, tx, err := s.view.Transaction(e.Seq)
	if err != nil {
		return u, err
	}
	ops, _, err := s.view.Ledger().OpsOf(line, e.Seq, tx)
	if err != nil {
		return u, err
	}
	i := slices.IndexFunc(ops, func(op record.Op) bool {
		return op.Kind == record.OpPut && op.Space == record.SpaceUser && bytes.Equal(op.Key, e.Key)
	})
	if i < 0 {
		return u, fmt.Errorf("%w: the index names record %d for key %s, but it does not put that key", base.ErrDamaged, e.Seq, base.KeyText(e.Key))
	}
	u = retain.Use{Seq: e.Seq, Op: &ops[i], Class: s.view.Ledger().ClassName(tx.Class)}
	u.Time, err = s.view.TimeOf(e.Seq)
	return u, err
}
