package sql

import (
	"database/sql/driver"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/tables"
)

// partialSearch is how a query uses a partial or expression index.
type partialSearch struct {
	table *tables.Table
	index *tables.Index
	bind.IndexSearch
}

// lookupIn returns [tableAt.lookup], and remembers the search that the binder chooses.
func (b *planner) lookupIn(it tableAt) func(*tables.Index, bind.IndexSearch) builtin.Function {
	return func(x *tables.Index, search bind.IndexSearch) builtin.Function {
		b.partial = &partialSearch{it.table, x, search}
		switch {
		case b.lookups == nil || it.slot != 0:
		case !b.lookups.skipWide:
			b.lookups.searches = append(b.lookups.searches, b.partial)
		case b.session.isWide(b.partial, b.args):
			return nil
		}
		return it.lookup(x, search)
	}
}

// spans returns the ranges of entries that the search covers for the arguments of its statement.
func (p *partialSearch) spans(s *Session, args []any) ([]tables.Span, error) {
	var values []any
	for _, n := range slices.Concat(p.Equal, p.Next) {
		v, err := n.Eval(s.env(), args)
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return searchSpans(p.table.RowPrefix(p.index.Number), p.IndexSearch, values)
}

// scanPartial adds the rows that the search finds. Like the engine, it takes them in the order of their keys.
func (t *totalling) scanPartial(r *tables.Reader, args []any) error {
	table, s, x := t.source.table, t.source.session, t.partial.index
	spans, err := t.partial.spans(s, args)
	if err != nil {
		return err
	}
	// Chunks do not tell which rows such an index has, so they cannot say on which ones a transaction depends.
	dependsOnRows := r.Watched && !s.neverChecksReads()
	if len(spans) == 1 && !dependsOnRows {
		if done, err := t.scanWide(r, access{index: x.Number}, spans[0]); done {
			return err
		}
	}
	keys, err := tableAt{table, 0}.rowKeys(s, x, spans)
	if err != nil {
		return err
	}
	slices.SortFunc(keys, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
	plan := access{index: byRowKey}.String()
	for _, key := range keys {
		if err := t.scanRows(plan, []driver.Value{key}); err != nil {
			return err
		}
	}
	return nil
}
