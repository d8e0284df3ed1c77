package sql

// An erasure reaches a copy in an encrypted table only if the copy has the data subject of its original. This file
// derives that from a statement's text. It recognises a selected subject column and a join on it, and nothing else.

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// flow is what a statement does with the private values of a table.
type flow int

const (
	flowNone        flow = iota // it stores none of them
	flowSameSubject             // it stores them under the data subject that they have
	flowAnySubject              // it may store them under another one
)

// valueSources are the parts of a statement that can give values to its rows. Conditions give none.
type valueSources struct {
	refs    []syntax.TableRef
	columns []syntax.Name // the name of a star is empty
	equal   [][2]syntax.Name
	windows []syntax.Window
	before  map[string]syntax.CTE // of a chain, until they are visited
}

func sourcesOf(whole, change syntax.Statement) *valueSources {
	s := &valueSources{before: map[string]syntax.CTE{}}
	if chain, is := whole.(*syntax.Chain); is {
		for _, cte := range chain.With.With {
			s.before[cte.Name] = cte
		}
	}
	switch st := change.(type) {
	case *syntax.Insert:
		if s.add(st.Query); st.Conflict != nil {
			s.add(st.Conflict.Update)
		}
	case *syntax.Update:
		s.add(st.With, st.Set, st.From)
		s.addCondition(st.Where)
	}
	return s
}

func (s *valueSources) add(parts ...any) { walkNodes(reflect.ValueOf(parts), s.visit) }

func (s *valueSources) visit(node any) (descend bool) {
	switch x := node.(type) {
	case syntax.Exists:
	case syntax.Query:
		s.add(x.With, x.Body)
	case syntax.Select:
		s.add(x.Items, x.From)
		s.addCondition(x.Where)
	case syntax.Join:
		s.add(x.Left, x.Right)
		s.addCondition(x.On)
		for _, name := range x.Using {
			s.equal = append(s.equal, [2]syntax.Name{{Name: name}, {Name: name}})
		}
		if len(x.Columns) > 0 || x.Alias != "" {
			s.columns = append(s.columns, syntax.Name{})
		}
	case syntax.Insert:
		s.add(syntax.TableRef{Name: x.Table, Alias: x.Alias}, x.Query, x.Returning)
	case syntax.Update:
		s.add(syntax.TableRef{Name: x.Table, Alias: x.Alias}, x.Set, x.From, x.Returning)
	case syntax.Delete:
		s.add(syntax.TableRef{Name: x.Table, Alias: x.Alias}, x.Using, x.Returning)
	case syntax.TableRef:
		x.Alias = cmp.Or(x.Alias, x.Name.Name)
		s.refs = append(s.refs, x)
		if cte, is := s.before[x.Name.Name]; is {
			delete(s.before, cte.Name)
			s.add(cte)
		}
	case syntax.FuncRef: // such as t_diff
		s.add(syntax.TableRef{Name: x.Call.Name, Alias: x.Alias, Columns: x.Columns}, x.Call)
	case syntax.Column:
		s.columns = append(s.columns, x.Name)
	case syntax.Item:
		if x.Star {
			s.columns = append(s.columns, syntax.Name{Schema: x.Table})
		}
		return true
	case syntax.Call:
		if x.Over != nil && len(x.Args) > 0 {
			s.windows = append(s.windows, *x.Over)
		}
		s.add(x.Args)
	default:
		return true
	}
	return false
}

// addCondition notes the columns that a condition makes equal.
func (s *valueSources) addCondition(x syntax.Expr) {
	switch b, _ := x.(*syntax.Binary); {
	case b == nil:
	case b.Op == "and":
		s.addCondition(b.L)
		s.addCondition(b.R)
	case b.Op == "=":
		l, _ := b.L.(*syntax.Column)
		if r, _ := b.R.(*syntax.Column); l != nil && r != nil {
			s.equal = append(s.equal, [2]syntax.Name{l.Name, r.Name})
		}
	}
}

// readsPrivate reports whether a private value may come from one reference to a table.
func (s *valueSources) readsPrivate(ref syntax.TableRef, t *tables.Table) bool {
	return len(ref.Columns) > 0 || slices.ContainsFunc(s.columns, func(name syntax.Name) bool {
		c := t.Column(name.Name)
		private := name.Name == "" || c != nil && (!t.Encrypted() || !t.InClearText(c.Number))
		return name.Name == ref.Alias || private && (name.Schema == "" || name.Schema == ref.Alias)
	})
}

// joins reports whether a condition makes two columns equal.
func (s *valueSources) joins(a, b syntax.Name) bool {
	means := func(written, column syntax.Name) bool {
		return written.Name == column.Name && cmp.Or(written.Schema, column.Schema) == column.Schema
	}
	return slices.ContainsFunc(s.equal, func(pair [2]syntax.Name) bool {
		return means(pair[0], a) && means(pair[1], b) || means(pair[0], b) && means(pair[1], a)
	})
}

// mixesRows reports whether a window function may combine rows that differ in a column.
func (s *valueSources) mixesRows(column string) bool {
	return slices.ContainsFunc(s.windows, func(w syntax.Window) bool {
		return !slices.ContainsFunc(w.Partition, func(x syntax.Expr) bool { c, is := x.(*syntax.Column); return is && c.Name.Name == column })
	})
}

// flowSearch examines one change of a table that has a subject column.
type flowSearch struct {
	*valueSources
	change   *change
	prepared *Prepared
}

// flowFrom returns what the change does with the values of a table that its statement reads.
func (c *change) flowFrom(p *Prepared, from *tables.Table) flow {
	f, known := c.flows[from]
	if !known {
		if c.flows == nil {
			c.flows = map[*tables.Table]flow{}
		}
		f = flowSearch{sourcesOf(p.parsed.Statement, c.statement), c, p}.from(from)
		c.flows[from] = f
	}
	return f
}

func (s flowSearch) from(t *tables.Table) flow {
	refs, hidden := s.refsTo(t)
	private := slices.DeleteFunc(refs, func(ref syntax.TableRef) bool { return !s.readsPrivate(ref, t) })
	if len(private)+hidden == 0 {
		return flowNone
	}
	subject := t.ByNumber(t.Subject)
	source, column, alias := s.subjectSource()
	switch {
	case subject == nil || source == nil || s.mixesRows(subject.Name):
		return flowAnySubject
	case s.change.verb == "INSERT" && source.Identity() == t.Identity() && column.Number == t.Subject:
		return flowSameSubject
	case hidden > 0 || !sameSpelling(subject.Typ, column.Typ):
		return flowAnySubject
	}
	for _, ref := range private {
		own := syntax.Name{Schema: ref.Alias, Name: subject.Name}
		if len(ref.Columns) > 0 || ref.Alias == alias || !s.joins(own, syntax.Name{Schema: alias, Name: column.Name}) {
			return flowAnySubject
		}
	}
	return flowSameSubject
}

// refsTo returns the references to a table or to its history, and counts those in views.
func (s flowSearch) refsTo(t *tables.Table) (refs []syntax.TableRef, hidden int) {
	p := s.prepared
	means := func(name syntax.Name) bool {
		full := p.session.relationName(p.catalog, name)
		return full == t.Name || !p.catalog.HasRelation(full) && strings.HasPrefix(name.Name, p.catalog.Local(t.Name)+"_")
	}
	refs = slices.DeleteFunc(slices.Clone(s.refs), func(ref syntax.TableRef) bool { return !means(ref.Name) })
	givesValues := slices.ContainsFunc(s.refs, func(ref syntax.TableRef) bool {
		return p.catalog.Views.Get(p.session.relationName(p.catalog, ref.Name)) != nil
	})
	for _, read := range p.selects {
		if read.inView && givesValues && read.Identity() == t.Identity() {
			hidden++
		}
	}
	return refs, hidden
}

// subjectSource returns the column from which the changed rows get their data subject unchanged, and the alias of its
// table. The table is nil if the subject is computed, or if the statement reads that table twice.
func (s flowSearch) subjectSource() (t *tables.Table, column *tables.Column, alias string) {
	c := s.change
	subject := c.table.ByNumber(c.table.Subject)
	i := slices.Index(c.targets, c.table.Place(c.table.Subject))
	if c.verb == "UPDATE" && i < 0 {
		return c.table, subject, c.alias
	}
	if i < 0 || i >= len(c.selected) || !sameSpelling(c.selected[i].Typ, subject.Typ) {
		return nil, nil, ""
	}
	a, name := c.selected[i], s.selectedName(i)
	for _, read := range s.prepared.selects {
		refs, hidden := s.refsTo(read.Table)
		if len(refs)+hidden != 1 {
			continue
		}
		if column = read.Column(name); tableOID(read.Table) == a.Table && a.Place > 0 && a.Place <= len(read.Columns) {
			column = &read.Columns[a.Place-1]
		} else if column == nil || hidden > 0 {
			continue
		}
		if hidden == 0 {
			alias = refs[0].Alias
		}
		return read.Table, column, alias
	}
	return nil, nil, ""
}

// selectedName returns the column that an INSERT selects at a place straight from its only table, or "". The binder does
// not say where the columns of a table's history come from.
func (s flowSearch) selectedName(place int) string {
	q, is := s.change.statement.(*syntax.Insert).Query.Body.(*syntax.Select)
	if !is || len(q.From) != 1 || len(s.refs) != 1 || len(s.refs[0].Columns) > 0 {
		return ""
	}
	switch q.From[0].(type) {
	case *syntax.TableRef, *syntax.FuncRef:
	default:
		return ""
	}
	if slices.ContainsFunc(q.Items, func(it syntax.Item) bool { return it.Star }) {
		if len(q.Items) == 1 {
			return s.change.selected[place].Name
		}
	} else if c, is := q.Items[place].Expr.(*syntax.Column); is {
		return c.Name.Name
	}
	return ""
}

// sameSpelling reports whether a value of one type is the same data subject in another.
func sameSpelling(from, to types.Type) bool {
	unpadded := func(t types.Type) bool { return !t.Array && (t.Kind == types.Text || t.Kind == types.Varchar) }
	return from.Same(to) || from.IsInteger() && to.IsInteger() || unpadded(to) && (unpadded(from) || from.IsInteger())
}
