package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/layers"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// With writes the queries of a WITH, and makes their names known.
func (b *Binder) With(q *syntax.Query, s *Scope) (string, error) {
	texts, err := b.commonTables(q, s)
	if err != nil || texts == nil {
		return "", err
	}
	return "WITH RECURSIVE " + strings.Join(texts, ",") + " ", nil
}

// commonTables returns the definitions that the engine needs for the queries of a WITH.
func (b *Binder) commonTables(q *syntax.Query, s *Scope) (texts []string, err error) {
	list, err := b.InReadingOrder(q)
	if err != nil {
		return nil, err
	}
	for _, c := range list {
		relations, calls, unstable, lazy := b.Relations, b.volatiles, b.unstable, b.lazy
		b.Relations++
		w := &Common{Name: c.Name, Text: "w" + itoa(b.Relations)}
		var text string
		var before []string
		recursive := q.Recursive && readsOf(c.Query, c.Name) != nil
		if recursive && b.inView() {
			c.Query, recursive = viewRecursion(c)
		}
		if recursive {
			before, text, err = b.recursive(w, c, s)
		} else if text, w.Columns, err = b.Query(c.Query, s); err == nil {
			w.Columns, err = b.Renamed(w.Columns, c.Columns, c.At, c.Name)
		}
		if err != nil {
			return nil, err
		}
		s.With = append(s.With, w)
		b.unstable -= w.reads // its own recursion
		w.stable = b.unstable == unstable && !layers.Uses(strings.Join(before, ",")+","+text, 1, relations)
		w.lazy = recursive || b.volatiles != calls || b.lazy != lazy
		how := ""
		if volatile := b.volatiles != calls; volatile || c.Materialized && !recursive {
			direct := readOnce(q, c.Name)
			correlated := layers.Uses(strings.Join(before, ",")+","+text, 1, relations)
			switch {
			case volatile && correlated && !direct: // the engine would compute it again for each reader
				return nil, b.Wrong(c.At, sqlstate.FeatureNotSupported, "WITH query %q calls a volatile function and uses a column of an outer query, so it can be read only once, directly in FROM", c.Name)
			case !direct || !correlated && s.nested():
				how = "MATERIALIZED "
			case !recursive: // only the rows that are asked for are computed
				text = "SELECT * FROM (" + text + ")" + layers.Barrier
			}
		}
		texts = append(append(texts, before...), w.Text+" AS "+how+"("+text+")")
	}
	return texts, nil
}

// nested reports whether the query of a scope may run once for each row of another query.
func (s *Scope) nested() bool {
	for at := s.Outer; at != nil; at = at.Outer {
		if at.Relations != nil || at.steps != nil {
			return true
		}
	}
	return false
}

// InReadingOrder sorts the queries of a WITH so that each comes after those that it reads. Only with RECURSIVE can a
// query read a later one.
func (b *Binder) InReadingOrder(q *syntax.Query) (sorted []syntax.CTE, err error) {
	index := map[string]int{}
	for i, c := range q.With {
		if _, twice := index[c.Name]; twice {
			return nil, b.Wrong(c.At, sqlstate.DuplicateAlias, "WITH query name %q specified more than once", c.Name)
		}
		index[c.Name] = i
	}
	if !q.Recursive {
		return q.With, nil
	}
	const started, done = 1, 2
	state := make([]int, len(q.With))
	var visit func(i int) error
	visit = func(i int) error {
		c := q.With[i]
		switch state[i] {
		case started:
			return b.Wrong(c.At, sqlstate.FeatureNotSupported, "mutual recursion between WITH items is not implemented")
		case done:
			return nil
		}
		state[i] = started
		for _, r := range syntax.Reads(c.Statement()) {
			if j, ok := index[r.Table.Name.Name]; ok && j != i {
				if err := visit(j); err != nil {
					return err
				}
			}
		}
		state[i], sorted = done, append(sorted, c)
		return nil
	}
	for i := range q.With {
		if err := visit(i); err != nil {
			return nil, err
		}
	}
	return sorted, nil
}

// readsOf returns the places where a query reads a name that it does not define itself.
func readsOf(q *syntax.Query, name string) (found []syntax.Read) {
	for _, r := range syntax.Reads(q) {
		if r.Table.Name.Name == name {
			found = append(found, r)
		}
	}
	return found
}

// readOnce reports whether a query of q's WITH has one reader, which is in the FROM clause of q itself.
func readOnce(q *syntax.Query, name string) bool {
	rest := *q
	rest.With = nil
	reads := readsOf(&rest, name)
	others := slices.ContainsFunc(q.With, func(c syntax.CTE) bool { return c.Name != name && readsOf(c.Query, name) != nil })
	return len(reads) == 1 && !others && syntax.Body(reads[0].In) == q.Body
}

// commonTable finds the WITH query that a name in FROM means; nil: it means none.
func (b *Binder) commonTable(f *syntax.TableRef, s *Scope) (w *Common, err error) {
	if f.Name.Schema != "" {
		return nil, nil
	}
	for at := s; at != nil && w == nil; at = at.Outer {
		if i := slices.IndexFunc(at.With, func(w *Common) bool { return w.Name == f.Name.Name }); i >= 0 {
			w = at.With[i]
		}
	}
	if w == nil {
		if w, err = b.resolver.ChainedRef(f.Name); w == nil {
			return nil, err
		}
	}
	if f.AsOf != nil {
		err := b.Wrong(f.Name.At, sqlstate.FeatureNotSupported, "AS OF is not supported on WITH query %q", w.Name)
		err.Hint = "Put AS OF after each table inside the WITH query."
		return nil, err
	}
	return w, nil
}
