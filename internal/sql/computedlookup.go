package sql

import (
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// lookup returns a function that lists the keys of the rows that a search finds in a partial or expression index.
func (it tableAt) lookup(x *tables.Index, search bind.IndexSearch) builtin.Function {
	return func(e *builtin.Env, args []any) (any, error) {
		spans, err := searchSpans(it.table.RowPrefix(x.Number), search, args)
		if err != nil {
			return nil, err
		}
		keys, err := it.rowKeys(sessionOf(e), x, spans)
		return builtin.Each(keys), err
	}
}

// rowKeys returns the keys of the rows that some ranges of such an index name, as strings.
func (it tableAt) rowKeys(s *Session, x *tables.Index, spans []tables.Span) ([]any, error) {
	c := &cursor{source: &source{table: it.table}, reader: s.readers[it.slot], index: x.Number, skip: len(x.Keys)}
	var keys []any
	for _, span := range spans {
		for entry, err := range c.reader.Scan(span.From, span.To, false) {
			if err == nil {
				err = s.tick()
			}
			if err != nil {
				return nil, err
			}
			key, err := c.rowKey(entry)
			if err != nil {
				return nil, err
			}
			keys = append(keys, string(key))
		}
	}
	return keys, nil
}

// searchSpans returns the ranges of entries that a search with these values covers. Nothing compares with NULL.
func searchSpans(prefix []byte, search bind.IndexSearch, args []any) (spans []tables.Span, err error) {
	for i, n := range search.Equal {
		if prefix, err = types.AppendKey(prefix, n.Typ, args[i]); err != nil || args[i] == nil {
			return nil, err
		}
	}
	keys := [][]byte{prefix}
	if search.Next != nil {
		keys = nil
	}
	for i, n := range search.Next {
		values := args[len(search.Equal)+i:][:1]
		if array, is := values[0].([]any); is {
			values = types.Elements(array)
		}
		for _, v := range values {
			key, err := types.AppendKey(slices.Clone(prefix), n.Typ.Elem(), v)
			if err != nil {
				return nil, err
			}
			if v != nil {
				keys = append(keys, key)
			}
		}
	}
	if search.Between && search.Next != nil {
		if len(keys) < 2 || string(keys[0]) > string(keys[1]) {
			return nil, nil
		}
		// No entry is longer than a key may be, so a bound may be cut there.
		return []tables.Span{{From: keys[0][:min(len(keys[0]), tables.MaxKey)], To: tables.After(keys[1][:min(len(keys[1]), tables.MaxKey)])}}, nil
	}
	for _, key := range keys {
		if len(key) <= tables.MaxKey {
			spans = append(spans, tables.Span{From: key, To: tables.After(key)})
		}
	}
	return spans, nil
}
