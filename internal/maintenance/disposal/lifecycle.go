package disposal

// A lifecycle rule with an Expiration gives a delete marker to each current object that is old enough. As in S3, locks and
// holds do not prevent that, because the version stays until it is pruned.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// maxLapses bounds the delete markers of one transaction.
const maxLapses = 1000

// lapse is an object that is to get a delete marker.
type lapse struct {
	key    string
	prefix string // of its rule
	n      uint64 // the version that S3 shows as current
	newest uint64 // the record of the key's newest version, which may be hidden
	since  uint64 // the newest record at which it was judged
}

// lapses returns the objects that are due for a delete marker, in the order of their keys.
func (s *survey) lapses(ctx context.Context) (all []lapse, err error) {
	rules, err := retain.ReadPruneRules(s.view.Facts())
	if err != nil {
		return nil, err
	}
	for _, prefix := range lapsingPrefixes(rules) {
		for e, err := range s.view.List(ledger.Query{Prefix: []byte(prefix), Deleted: true}) { // S3 may have removed that delete
			if err = errors.Join(err, ctx.Err()); err != nil {
				return nil, err
			}
			l, due, err := s.lapseOf(e.Key)
			if err != nil {
				return nil, err
			}
			if due {
				l.prefix = prefix
				all = append(all, l)
			}
		}
	}
	return all, nil
}

// lapsingPrefixes returns the sorted prefixes of the rules that delete, without those that begin with another.
func lapsingPrefixes(rules []retention.PruneRule) (prefixes []string) {
	for _, r := range slices.SortedFunc(slices.Values(rules), func(a, b retention.PruneRule) int { return strings.Compare(a.Prefix, b.Prefix) }) {
		covered := len(prefixes) > 0 && strings.HasPrefix(r.Prefix, prefixes[len(prefixes)-1])
		if r.ExpireDays != 0 && !covered {
			prefixes = append(prefixes, r.Prefix)
		}
	}
	return prefixes
}

// lapseOf judges one object.
func (s *survey) lapseOf(key []byte) (l lapse, due bool, err error) {
	l.key, l.since = string(key), s.view.Seq()
	for e, err := range s.view.History(key) {
		if err != nil {
			return l, false, err
		}
		l.n, l.newest = e.N, cmp.Or(l.newest, e.Seq)
		_, err = s.view.In(record.SpaceHidden).Get(retain.HiddenKey(key, e.N))
		if errors.Is(err, base.ErrNotFound) {
			due, err = s.hasLapsed(e)
			return l, due, err
		}
		if err != nil {
			return l, false, err
		}
	}
	return l, false, nil
}

// hasLapsed judges the current version of an object.
func (s *survey) hasLapsed(e ledger.Entry) (bool, error) {
	if !e.Live || !retain.CanLapse(&s.view.Policy().Policy, e.Key, e.Type) {
		return false, nil
	}
	if lapsed, err := s.appraiser.Lapsed(e.Key, e.Seq); err != nil || !lapsed || s.class == "" {
		return lapsed, err
	}
	u, err := s.view.UseOf(e)
	if err != nil {
		return false, err
	}
	filed, err := s.classes.FilingOf(s.view.Facts(), u)
	return filed.Class == s.class, err
}

// deleteLapsed commits planned delete markers. It returns those that it wrote, also with an error.
func (d *run) deleteLapsed(ctx context.Context, planned []lapse) (done []lapse, err error) {
	s := step[lapse]{review: d.stillLapsed, commit: func(some []lapse) error {
		_, err := d.vault.Commit(ctx, d.deletion(some))
		if err == nil {
			done = append(done, some...)
		}
		return err
	}}
	for batch := range slices.Chunk(planned, maxLapses) {
		if err := s.run(batch); err != nil {
			return done, err
		}
	}
	return done, nil
}

// stillLapsed judges planned delete markers on the newest view.
func (d *run) stillLapsed(planned []lapse) (left []lapse, err error) {
	s, err := d.begin()
	if err != nil {
		return nil, err
	}
	for _, l := range planned {
		now, due, err := s.lapseOf([]byte(l.key))
		if err != nil {
			return nil, err
		}
		if due && now.n == l.n && now.newest == l.newest {
			now.prefix = l.prefix
			left = append(left, now)
		}
	}
	return left, nil
}

// deletion returns the transaction for objects that were judged together. It fails if they or the rules have changed since.
func (d *run) deletion(lapses []lapse) *vault.Tx {
	tx, since := &vault.Tx{Actor: d.request.Actor, Sign: d.request.Sign}, lapses[0].since
	tx.In(record.SpaceSystem)
	tx.RequireUnchanged([]byte(retain.LifecycleKey), []byte(retain.LifecycleKey+"\x00"), since)
	tx.In(record.SpaceHidden)
	for _, l := range lapses {
		name := retain.HiddenKey([]byte(l.key), l.n)
		tx.RequireUnchanged(name, append(slices.Clone(name), 0), since)
	}
	tx.In(record.SpaceUser)
	for _, l := range lapses {
		tx.Delete([]byte(l.key), vault.DeleteOptions{AllowAbsent: true, If: &record.Cond{Kind: record.AtSeq, Seq: l.newest}})
	}
	return tx
}
