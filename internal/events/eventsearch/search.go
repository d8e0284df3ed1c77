package eventsearch

import (
	"bytes"
	"context"
	"iter"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

// Source is a vault at one commit. All that it returns is verified. It must be safe for concurrent use.
type Source interface {
	// Prove returns the claim of a list or a count; kind is one of these two words.
	Prove(ctx context.Context, kind string, s record.RangeSubject) (proof.Claim, error)
	// Declaration returns the claim of [DeclarationSubject], at this commit or a later one. It is nil if the caller may not see it.
	Declaration(ctx context.Context, stream string) (proof.Claim, error)
	// Read yields the plaintext of each listed value, in order. Its error matches [graven/internal/format/record/retention.ErrErased] if a record has erased it.
	Read(ctx context.Context, list []*proof.Present) iter.Seq2[[]byte, error]
}

// Match is an event that a search has found. It is valid only during the call that delivers it.
type Match struct {
	events.Event
	Seq    uint64 // the record that wrote its batch
	Key    []byte // of its batch
	Number int    // of its line in the batch, from 1

	batch *proof.Present
}

func newMatch(e *events.Event, p *proof.Present, number int) Match {
	return Match{Event: *e, Seq: p.Seq, Key: p.Key, Number: number, batch: p}
}

// Cursor returns the place of the match in the order of [Sort].
func (m *Match) Cursor() events.Cursor {
	return events.Cursor{Time: m.Time, Key: m.Key, Number: m.Number}
}

// clone returns a match that shares no memory with its batch's value.
func (m *Match) clone() Match {
	c := *m
	c.Event = m.Clone()
	c.Line = bytes.Clone(m.Line)
	return c
}

const pageKeys = 1000

func subjectOf(stream string, keys events.KeyRange) record.RangeSubject {
	return record.RangeSubject{Space: record.SpaceUser, Prefix: []byte(events.KeyPrefix(stream)), From: keys.From, To: keys.To}
}

func count(ctx context.Context, from Source, stream string, keys events.KeyRange) (uint64, error) {
	claim, err := from.Prove(ctx, "count", subjectOf(stream, keys))
	counted, _ := claim.(proof.Counted)
	return counted.Live, err
}

// CountBatches returns how many batches a stream has.
func CountBatches(ctx context.Context, from Source, stream string) (uint64, error) {
	return count(ctx, from, stream, AllHours(stream))
}

// keysOf yields the batches or the pointers of a range, with at most s.Limit in its first request.
func keysOf(ctx context.Context, from Source, s record.RangeSubject) iter.Seq2[*proof.Present, error] {
	return func(yield func(*proof.Present, error) bool) {
		for ; ; s.Limit = min(2*s.Limit, pageKeys) {
			claim, err := from.Prove(ctx, "list", s)
			page, _ := claim.(proof.Listed)
			if err == nil && len(page.Deleted) > 0 {
				err = events.CheckVersion(page.Deleted[0], 0, false)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			for i := range page.Entries {
				p := &page.Entries[i]
				if err := events.CheckVersion(p.Key, p.N, true); !yield(p, err) || err != nil {
					return
				}
			}
			if !page.More {
				return
			}
			if last := page.Entries[len(page.Entries)-1].Key; s.Reverse {
				s.To = last
			} else {
				s.From, _ = record.KeyBehind(last) // there is one, because the key has the stream's prefix
			}
		}
	}
}

// Search calls found with every match, by hour and then by arrival. It returns what it has read, also
// after an error. A stream that breaks the rules gives an error that matches [events.ErrMisfiled].
func Search(ctx context.Context, from Source, s *events.Search, found func(*Match) error) (events.Tally, error) {
	return scanAll(ctx, from, s, matchesFor(s, found))
}

func scanAll(ctx context.Context, from Source, s *events.Search, newResult func() result) (events.Tally, error) {
	ranges, err := Ranges(ctx, from, &s.Query)
	if err != nil {
		return events.Tally{}, err
	}
	tally, err := scan(ctx, from, s, func(ctx context.Context) iter.Seq2[*proof.Present, error] {
		return needed(ctx, from, &s.Query, ranges, pageKeys, false)
	}, newResult)
	if err == nil {
		err = s.CheckMet(&tally)
	}
	return tally, err
}
