package layout

import (
	"context"
	"io"

	"graven/record"
	"graven/record/events"
)

// Matches is the file with the result of a search, in the order of the log. Only a package for a search has it.
const Matches = "matches.jsonl"

// Searches reports whether an entry is a batch of the package's search.
func (p *Plan) Searches(e *Entry) bool { return p.search != nil && e.Kind == KindKey }

// Search applies the package's search to an entry, and writes the matches. value is nil if the entry has no file.
func (p *Plan) Search(ctx context.Context, e *Entry, value []byte, matches io.Writer) error {
	if err := events.CheckVersion(e.Op.Key, e.Op.N, e.Op.HasValue()); err != nil {
		return err
	}
	if e.Erased != 0 || e.Lost != 0 {
		p.Tally.Erased++
		_, err := events.ParseBatch(e.Op.Key, e.Op.Type)
		return err
	}
	return p.search.ScanContext(ctx, e.Op.Key, e.Op.Type, value, &p.Tally, func(match *events.Event) error {
		_, err := matches.Write(match.Line[:len(match.Line)+1]) // with the line feed that follows it in the batch
		return err
	})
}

// addSearch selects the batches of a search's hours, with the locks and holds on their versions.
func (p *Plan) addSearch(q *events.Query) (err error) {
	if p.search, err = events.NewVerbatimSearch(*q, true); err != nil {
		return err
	}
	from, to := q.Keys()
	if q.Before.IsZero() {
		to = events.AllPointers(q.Stream).To
	}
	p.Ranges = append(p.Ranges, Range{record.SpaceUser, from, to})
	ends := ChangeKeys(string(to))
	for i, start := range ChangeKeys(string(from)) {
		p.Ranges = append(p.Ranges, Range{start[0], start[1:], ends[i][1:]})
	}
	return nil
}
