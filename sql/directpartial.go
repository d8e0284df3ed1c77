package sql

import (
	"database/sql/driver"
	"slices"
	"strings"

	"graven/sql/internal/bind"
	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
)

// partialSearch is how a query of totals uses a partial or expression index.
type partialSearch struct {
	index *tables.Index
	bind.IndexSearch
}

// lookupIn returns [tableAt.lookup], and remembers the search that the binder chooses.
func (b *planner) lookupIn(it tableAt) func(*tables.Index, bind.IndexSearch) builtin.Function {
	return func(x *tables.Index, search bind.IndexSearch) builtin.Function {
		b.partial = &partialSearch{x, search}
		return it.lookup(x, search)
	}
}

// scanPartial adds the rows that the search finds. Like the engine, it takes them in the order of their keys.
func (t *totalling) scanPartial(r *tables.Reader, args []any) error {
	table, s, x := t.source.table, t.source.session, t.partial.index
	var values []any
	for _, n := range slices.Concat(t.partial.Equal, t.partial.Next) {
		v, err := n.Eval(s.env(), args)
		if err != nil {
			return err
		}
		values = append(values, v)
	}
	spans, err := searchSpans(table.RowPrefix(x.Number), t.partial.IndexSearch, values)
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
