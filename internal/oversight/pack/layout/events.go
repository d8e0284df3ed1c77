package layout

// The package of a search has the batches that the search reads, and its result (docs/format.md §31.13).

import (
	"context"
	"io"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

// SearchVersion is the version of the format for searches of events. Earlier ones select by an event's time alone.
const SearchVersion = 5

// The files with the result of a search, in the order of the log. Only a package for a search has them.
const (
	Matches  = "matches.jsonl"
	Possible = "possible.jsonl" // the matches that may be outside the dates; since version 5
)

// Results receives the lines of [Matches] and [Possible].
type Results struct{ Matches, Possible io.Writer }

// Searches reports whether an entry is a batch of the package's search.
func (p *Plan) Searches(e *Entry) bool {
	return p.search != nil && e.Kind == KindKey && e.Omitted == ""
}

// Search applies the package's search to an entry, and writes the matches. value is nil if the entry has no file.
func (p *Plan) Search(ctx context.Context, e *Entry, value []byte, to Results) error {
	if err := events.CheckVersion(e.Op.Key, e.Op.N, e.Op.HasValue()); err != nil {
		return err
	}
	if e.Erased != 0 || e.Lost != 0 {
		p.Tally.Erased++
		_, err := events.ParseBatch(e.Op.Key, e.Op.Type)
		return err
	}
	if p.Version < SearchVersion {
		p.countGuesses(e.Op, value)
	}
	return p.search.ScanContext(ctx, e.Op.Key, e.Op.Type, value, &p.Tally, func(match *events.Event) error {
		file := to.Matches
		if match.Possible {
			file = to.Possible
		}
		_, err := file.Write(match.Line[:len(match.Line)+1]) // with the line feed that follows it in the batch
		return err
	})
}

// countGuesses leaves it to the search to report a batch that is not correct.
func (p *Plan) countGuesses(op *record.Op, value []byte) {
	b, _ := events.ParseBatch(op.Key, op.Type)
	g, readsFields := &p.Guesses, len(p.search.Fields()) > 0
	count := func(n *uint64, is bool) {
		if is {
			*n++
		}
	}
	_ = b.Each(value, func(e *events.Event) error {
		count(&g.Untimed, e.Untimed)
		count(&g.Unsure, e.Unsure)
		count(&g.Zoneless, e.Zoneless)
		count(&g.Continued, e.Continued)
		count(&g.Text, readsFields && !e.IsJSON())
		return nil
	})
}

// CheckMet is [events.Search.CheckMet] for the package's search, if it has one. Only the writer asks, after the walk.
func (p *Plan) CheckMet() error {
	if p.search == nil {
		return nil
	}
	return p.search.CheckMet(&p.Tally)
}

// addSearch selects the batches that a search lists, with the locks and holds on their versions, and what leads to them.
func (p *Plan) addSearch(q *events.Query, basis Basis) (err error) {
	if q == nil {
		return nil
	}
	if p.search, err = events.NewVerbatimSearch(*q, p.Version < SearchVersion); err != nil {
		return err
	}
	if p.Version < SearchVersion {
		from, to := q.Keys()
		if q.Before.IsZero() {
			to = events.AllPointers(q.Stream).To
		}
		p.addBatches(events.KeyRange{From: from, To: to})
		return nil
	}
	batches, err := p.followPointers(basis)
	for _, keys := range batches {
		p.addBatches(keys)
	}
	p.required = append(append(p.required, DeclarationRange(q.Stream)), p.Pointers...)
	return err
}

func (p *Plan) addBatches(keys events.KeyRange) {
	p.required = append(p.required, Range{record.SpaceUser, keys.From, keys.To})
	ends := ChangeKeys(string(keys.To))
	for i, start := range ChangeKeys(string(keys.From)) {
		p.Changes = append(p.Changes, Range{start[0], start[1:], ends[i][1:]})
	}
}

// skipsBatch reports whether the key of a batch shows that none of its events is within the dates. Anything that is not
// a batch stays an entry, so that the search fails.
func (p *Plan) skipsBatch(op *record.Op) bool {
	if p.search == nil || p.Version < SearchVersion || events.CheckVersion(op.Key, op.N, op.HasValue()) != nil {
		return false
	}
	needs, err := p.search.Needs(op.Key, op.Type)
	return err == nil && !needs
}

// searchNotes says what the package of a search contains and proves.
func (p *Plan) searchNotes(position uint64) []string {
	notes := []string{Matches + " has the result. The package also contains all other events of these hours."}
	if p.Version >= SearchVersion {
		notes[0] = Matches + " has the sure matches, and " + Possible + " the possible ones. The package also contains all other events of the batches that were read."
	}
	return append(notes, p.search.Verdict(&p.Tally, position, events.Extent{})...)
}
