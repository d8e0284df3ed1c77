package server

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// Beyond these bounds an actor has written so much that a walk over all keys soon fills a page.
const maxActorRecords, maxActorKeys = 1000, 10_000

// list is [ledger.View.List], but may leave out keys of which the search selects no version in the records [first, end).
func (s *versionSearch) list(ctx context.Context, w *ledger.View, first, end uint64) iter.Seq2[ledger.Entry, error] {
	q, keys, known := s.keys, s.status.keys, s.status.hasKeys
	if !known && s.actor != "" && q.To == nil && first < end {
		keys, known = s.keysOfActor(ctx, w, first, end-1)
	}
	if !known {
		return w.List(q)
	}
	return func(yield func(ledger.Entry, error) bool) {
		for _, key := range keys {
			inRange := key >= string(q.From) && (len(q.To) == 0 || key < string(q.To))
			if !inRange || !strings.HasPrefix(key, string(q.Prefix)) {
				continue
			}
			for e, err := range w.List(ledger.Query{From: []byte(key), To: []byte(key + "\x00"), Deleted: q.Deleted}) {
				if !yield(e, err) {
					return
				}
			}
		}
	}
}

func (s *versionSearch) matchesActor(actor string) bool {
	return strings.Contains(s.name.Fold(actor), s.actor)
}

// keysOfActor returns, in order, the keys that the matching actors have written. It reports false if they are many, or
// after an error, which the walk meets if it matters.
func (s *versionSearch) keysOfActor(ctx context.Context, w *ledger.View, first, last uint64) ([]string, bool) {
	var records []uint64
	for seq, err := range w.Candidates(ctx, ledger.RecordQuery{First: first, Last: last, MatchActor: s.matchesActor}) {
		if records = append(records, seq); err != nil || len(records) > maxActorRecords {
			return nil, false
		}
	}
	keys, count := map[string]bool{}, 0
	for _, seq := range records {
		ops, err := w.Ops(seq)
		if count += len(ops); err != nil || count > maxActorKeys {
			return nil, false
		}
		for i := range ops {
			if ops[i].Kind.WritesKey() && ops[i].Space == record.SpaceUser {
				keys[string(ops[i].Key)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(keys)), true
}
