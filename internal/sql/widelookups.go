package sql

import (
	"context"
	"errors"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/sql/bind"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// The engine looks up each row that a partial or expression index names. If that is much of the table, a scan is
// cheaper. Only a run knows that, because the values and the data change, so that run gets a plan of its own.

// lookups are the searches in such indexes that a query of totals makes.
type lookups struct {
	searches []*partialSearch
	skipWide bool // the planner has the statement's arguments, and leaves out the searches that are wide for them
}

// lookupsOf returns where to note the searches of a query, or nil if it is no query of totals.
func lookupsOf(q *syntax.Query) *lookups {
	if sel, is := q.Body.(*syntax.Select); is && bind.HasTotals(sel) {
		return &lookups{}
	}
	return nil
}

// isWide reports whether a search finds so many rows that the running statement should scan their table instead.
func (s *Session) isWide(search *partialSearch, args []any) bool {
	const leastShare = 3 // of the table
	r, t := s.statement, search.table
	prefix := t.RowPrefix(0)
	view, local := r.Local(tables.Span{From: prefix, To: tables.After(prefix)})
	dependsOnRows := r.Watched && !s.neverChecksReads() // a scan would conflict with every writer
	if !local || dependsOnRows || t.Encrypted() {
		return false
	}
	spans, err := search.spans(s, args)
	if err != nil {
		return false
	}
	var rows int64
	for _, span := range spans {
		n, err := view.Estimate(ledger.Query{From: span.From, To: span.To})
		if err != nil {
			return false
		}
		rows += int64(n)
	}
	if rows <= int64(s.db.fast.Threshold(rowsBeforeKeptChunks)) {
		return false
	}
	total, known := tables.CountRows(r.View, t)
	return known && rows >= total/leastShare
}

var errManyTotals = errors.New("the totals are too many to hold back")

// queryWide runs the query with scans in place of its wide searches. done is false if it has none, or if that run fails:
// the cause may be a row outside the index, or the limit on rows. Nothing has been given then.
func (p *Prepared) queryWide(ctx context.Context, args []any, give func(row []any) error) (tag string, done bool, err error) {
	s := p.session
	repeatable := p.beside == "" && !p.forRows && len(p.decrypts) == 0
	if p.lookups == nil || p.plan.stmt == nil || !repeatable {
		return "", false, nil
	}
	isWide := func(search *partialSearch) bool { return s.isWide(search, args) }
	if !slices.ContainsFunc(p.lookups.searches, isWide) || !s.db.fast.Take(fastpath.WideLookup) {
		return "", false, nil
	}
	const mostBytes = 4 << 20
	var rows [][]any
	b, before, size := p.known(args), s.rows, 0
	b.lookups = &lookups{skipWide: true}
	tag, err = p.queryAnew(ctx, b, args, func(row []any) error {
		rows = append(rows, slices.Clone(row))
		if size += types.Size(row); size > mostBytes {
			return errManyTotals
		}
		return nil
	})
	if err != nil {
		s.rows = before
		return "", false, nil
	}
	for _, row := range rows {
		if err := give(row); err != nil {
			return "", true, err
		}
	}
	return tag, true, nil
}
