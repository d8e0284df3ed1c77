package tables

import (
	"context"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// Series cuts the writes of one reader into several ledger transactions. The writes of earlier parts stay in the reader,
// so later parts see them before they are durable. The number of an earlier part's record is not known yet, so a later
// part requires the value that it wrote.
type Series struct {
	sent map[string]*Write // the newest write of each key that is in a part
	last []string          // the keys that the newest part gave a value that no earlier part gave them
	seen map[keyValue]bool
}

type keyValue struct {
	key   string
	value record.ID
}

// Cut returns the writes since the last cut as a transaction, which can commit only after the part before it. It returns
// nil if they cannot be such a part, and the series must then end.
func (s *Series) Cut(ctx context.Context, r *Reader, stage Stager) *vault.Tx {
	keys, ok := s.changed(r)
	if !ok || r.Readmit() != nil {
		return nil
	}
	if s.sent == nil {
		s.sent, s.seen = map[string]*Write{}, map[keyValue]bool{}
	} else if !slices.ContainsFunc(s.last, func(key string) bool { _, found := slices.BinarySearch(keys, key); return found }) {
		return nil
	}
	tx := &vault.Tx{}
	tx.Grow(len(keys) + len(r.Points))
	tx.In(record.SpaceSQL)
	for _, key := range slices.Sorted(maps.Keys(r.Points)) {
		if _, written := slices.BinarySearch(keys, key); !written && s.sent[key] == nil {
			tx.Require([]byte(key), *condition(r.Points[key]))
		}
	}
	s.last = s.last[:0]
	for _, key := range keys {
		w, cond := r.Writes[key], s.condition(r, key)
		if s.sent[key] = w; w.Deleted {
			tx.Delete([]byte(key), vault.DeleteOptions{If: cond})
			continue
		}
		c, err := w.content(ctx, stage)
		if err != nil {
			return nil
		}
		tx.Put([]byte(key), c, vault.PutOptions{If: cond})
		if kv := (keyValue{key, c.ID()}); !s.seen[kv] {
			s.seen[kv], s.last = true, append(s.last, key)
		}
	}
	clear(r.Points)
	return tx
}

// changed returns the keys that were written since the last cut, in order. ok is false if the part needs more than
// conditions on single keys: the earlier parts would break a condition on a range, and ciphertext has no known hash.
func (s *Series) changed(r *Reader) (keys []string, ok bool) {
	if r.Exact || r.early != nil || r.temporary > 0 || len(r.Ranges)+len(r.Users)+len(r.present) > 0 || r.Crowded() {
		return nil, false
	}
	for key, w := range r.Writes {
		switch before := s.sent[key]; {
		case before == w:
		case w.secret != nil || strings.HasPrefix(key, "/"):
			return nil, false
		case !w.Deleted, before == nil && !w.fresh, before != nil && !before.Deleted:
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys, len(keys) > 0
}

// condition is what a key must have when a part writes it.
func (s *Series) condition(r *Reader, key string) *record.Cond {
	before := s.sent[key]
	if before == nil || before.Deleted {
		return condition(r.Points[key]) // a key without a note came and went in an earlier part, and is absent
	}
	return &record.Cond{Kind: record.HasValue, Value: record.IDOf(before.Text)}
}
