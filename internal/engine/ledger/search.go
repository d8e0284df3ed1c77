package ledger

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/format/seqset"
	"graven/internal/storage/index"
	"graven/internal/storage/valueindex"
)

// Search is the [retain.VaultLog] of a view for one job, and is also [retain.Indexed]. It is for one goroutine, and must be
// closed.
type Search struct {
	factLog
	// Index has the lookups of the value index and the term index. It may know records after the view's position.
	Index *valueindex.Search
	// Blocks has the records of sealed blocks.
	Blocks *BlockList
	// MaxKeys bounds the keys that one prefix of a selection lists. Beyond it, all records are proposed. 0 is no limit.
	MaxKeys int

	ctx      context.Context
	dataKeys []MarkedKey // nil until they are listed
}

// Search returns a search of the records up to the view's position. It reads nothing yet.
func (w *View) Search(ctx context.Context) *Search {
	return &Search{factLog: factLog{w.ledger, w.pos + 1}, Index: w.ledger.Indexes.Search(ctx, w.newestLog()), Blocks: w.BlockList(), ctx: ctx}
}

// Close closes the files of the search, and replaces those in which it has met damage.
func (s *Search) Close() {
	s.Index.Close()
	s.Blocks.Close()
	s.ledger.replaceDamagedValues()
}

// Values yields the values of the records that a selection selects, and perhaps others; see [retain.Selected].
func (s *Search) Values(selection retain.Selection) iter.Seq2[retain.Use, error] {
	return retain.Selected(s, s.DefaultClass(), selection, 1, s.next-1)
}

// Propose implements [retain.Indexed].
func (s *Search) Propose(selection retain.Selection, first, last uint64) (*seqset.Set, error) {
	records := &seqset.Set{}
	terms := map[uint64][]valueindex.Term{} // by their last records, so that a gap in the index is scanned once for all
	values := map[uint64][]record.ID{}
	for _, c := range selection {
		end := min(last, s.next-1, cmp.Or(c.UpTo, last))
		var err error
		switch c.By {
		case retain.Everything:
			records.AddRange(first, end)
		case retain.ByKey, retain.ByPrefix:
			err = s.addVersions(records, c, first, end)
		case retain.ByValue:
			values[end] = append(values[end], c.Value)
		default:
			terms[end], err = s.appendTerms(terms[end], c, first, end)
		}
		if err != nil {
			return nil, malformed(err)
		}
	}
	for end, some := range terms {
		if err := s.Index.Records(some, first, end, records.Add); err != nil {
			return nil, malformed(err)
		}
	}
	for end, some := range values {
		if err := s.Index.Writers(some, first, end, records.Add); err != nil {
			return nil, malformed(err)
		}
	}
	return records, nil
}

func (s *Search) appendTerms(terms []valueindex.Term, c retain.Criterion, first, last uint64) ([]valueindex.Term, error) {
	switch c.By {
	case retain.ByClear:
		return append(terms, valueindex.ClearInClass(c.Class)), nil
	case retain.ByDataKey:
		return append(terms, valueindex.UnderKey(c.DataKey.Name())), nil
	case retain.ByEncryption:
		return append(terms, valueindex.Encrypted()), nil
	case retain.ByTable:
		return append(terms, valueindex.WritesTable(c.Table)), nil
	case retain.ByDependence:
		return append(terms, valueindex.Dependent()), nil
	case retain.ByKeyClass:
		keys, err := s.LiveKeys(c.Class, first, last)
		for _, key := range keys {
			terms = append(terms, valueindex.UnderKey(key.ID.Name()))
		}
		return terms, err
	}
	return nil, fmt.Errorf("criterion %d is unknown", c.By)
}

// addVersions answers a criterion from the index of keys.
func (s *Search) addVersions(records *seqset.Set, c retain.Criterion, first, last uint64) error {
	q := Query{Prefix: c.Key}
	if c.By == retain.ByKey {
		q.To = append(slices.Clone(c.Key), 0)
	}
	from, to := q.bounds(c.Space)
	var rewritten [][]byte
	keys := 0
	err := s.ledger.Index.Scan(from, to, last, false, func(it index.Item) bool {
		if it.Version.Seq >= first {
			records.Add(it.Version.Seq)
		}
		if it.Version.Prev >= max(first, 1) {
			rewritten = append(rewritten, slices.Clone(it.Key))
		}
		keys++
		return keys != s.MaxKeys && s.ctx.Err() == nil
	})
	if err = cmp.Or(s.ledger.Damaged(err), s.ctx.Err()); err != nil {
		return err
	}
	if keys > 0 && keys == s.MaxKeys {
		records.AddRange(first, last)
		return nil
	}
	for _, key := range rewritten {
		for v, err := range s.ledger.Index.History(key, last) {
			if err = cmp.Or(s.ledger.Damaged(err), s.ctx.Err()); err != nil {
				return err
			}
			if v.Seq < first {
				break
			}
			records.Add(v.Seq)
		}
	}
	return nil
}
