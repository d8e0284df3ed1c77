package ledger

import (
	"context"
	"iter"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/format/seqset"
	"graven/internal/storage/valueindex"
)

// RecordQuery selects those of the records from First to Last that any of its other fields selects.
type RecordQuery struct {
	First, Last uint64
	// Reverse asks for the newest record first.
	Reverse bool
	// Actors selects their transactions.
	Actors []string
	// MatchActor, unless it is nil, selects the transactions of the actors that it accepts.
	MatchActor func(actor string) bool
	// Keys and Prefixes select the transactions that put or delete such a key in the view's space.
	Keys, Prefixes [][]byte
	// Kinds selects the records of these kinds.
	Kinds []string
}

// Candidates yields records up to the view's position, among which are all that a query selects. It asks the indexes for
// windows of a growing size, so a caller that stops early pays little. Its only error is that of ctx.
func (w *View) Candidates(ctx context.Context, q RecordQuery) iter.Seq2[uint64, error] {
	return func(yield func(uint64, error) bool) {
		s := w.Search(ctx)
		defer s.Close()
		const firstWindow, largestWindow = 1 << 10, 1 << 20
		first, end := q.First, min(q.Last, w.pos)+1
		for size := uint64(firstWindow); first < end; size = min(4*size, largestWindow) {
			from, to := first, min(end, first+size)
			if q.Reverse {
				from, to = end-(to-from), end
				end = from
			} else {
				first = to
			}
			records, err := w.candidatesIn(s, &q, from, to-1)
			if ctx.Err() != nil {
				yield(0, ctx.Err())
				return
			}
			if err != nil { // the log must stay readable without its indexes, and the caller meets any damage to the log itself
				records = &seqset.Set{}
				records.AddRange(from, to-1)
			}
			window := slices.Collect(records.All())
			if q.Reverse {
				slices.Reverse(window)
			}
			for _, seq := range window {
				if !yield(seq, nil) {
					return
				}
			}
		}
	}
}

// candidatesIn answers for one window. Where an index would cost more than the records, it proposes them all.
func (w *View) candidatesIn(s *Search, q *RecordQuery, first, last uint64) (*seqset.Set, error) {
	needsTerms := len(q.Actors) > 0 || q.MatchActor != nil
	hasCommonKind := slices.Contains(q.Kinds, record.KindTx) || slices.Contains(q.Kinds, record.KindCommit)
	// The scan of a long gap in the term index would begin at its start, although most callers need only a few records.
	if hasCommonKind || needsTerms && s.Index.Unindexed() > 2*w.ledger.Genesis.RunRecords {
		return s.Propose(retain.Selection{{By: retain.Everything}}, first, last)
	}
	var keys retain.Selection
	for _, key := range q.Keys {
		keys = append(keys, retain.Criterion{By: retain.ByKey, Space: w.space, Key: key})
	}
	for _, prefix := range q.Prefixes {
		keys = append(keys, retain.Criterion{By: retain.ByPrefix, Space: w.space, Key: prefix})
	}
	s.MaxKeys = int(last-first) + 2
	records, err := s.Propose(keys, first, last)
	if err != nil {
		return nil, err
	}
	var actors []valueindex.Term
	for _, actor := range q.Actors {
		actors = append(actors, valueindex.ByActor(actor))
	}
	err = s.Index.Records(actors, first, last, records.Add)
	if err == nil && q.MatchActor != nil {
		err = s.Index.OfActors(q.MatchActor, first, last, records.Add)
	}
	for i := 0; err == nil && i < len(q.Kinds); i++ {
		err = w.addKind(records, q.Kinds[i], first, last)
	}
	return records, err
}

func (w *View) addKind(records *seqset.Set, kind string, first, last uint64) error {
	for seq, err := range w.OfKind(kind) {
		if err != nil || seq < first {
			return err
		}
		if seq <= last {
			records.Add(seq)
		}
	}
	return nil
}
