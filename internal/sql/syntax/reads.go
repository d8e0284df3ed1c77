package syntax

import "slices"

// Read is a table name without a schema in a FROM clause. Such a name may mean a WITH query.
type Read struct {
	Table *TableRef
	In    *Select // whose FROM clause has it; nil: that of an UPDATE or DELETE does
	// Within is "a subquery" (in an expression), "an outer join" (on its nullable side), "INTERSECT" or "EXCEPT" if the
	// name is in a place where a recursive query may not read itself. Otherwise it is empty.
	Within string
}

// Statement returns the query of c, or the statement that changes rows.
func (c CTE) Statement() Statement {
	if c.Change != nil {
		return c.Change
	}
	return c.Query
}

// Reads returns the names that a query, INSERT, UPDATE or DELETE reads and does not define in a WITH of its own.
func Reads(st Statement) (found []Read) {
	r := reader{found: &found}
	switch st := st.(type) {
	case *Query:
		r.query(st)
	case *Insert:
		r.query(st.Query)
		r.afterChange(st)
	case *Update:
		r = r.with(st.With)
		r.from(st.From...)
		r.exprs(st.Where)
		r.assignments(st.Set)
		r.afterChange(st)
	case *Delete:
		r = r.with(st.With)
		r.from(st.Using...)
		r.exprs(st.Where)
		r.afterChange(st)
	}
	return found
}

// reader walks a statement. It is passed by value, so that what it knows of its place ends with that place.
type reader struct {
	found   *[]Read
	defined []string
	in      *Select
	within  string
}

func (r reader) inside(what string, is bool) reader {
	if is && r.within == "" {
		r.within = what
	}
	return r
}

// afterChange walks RETURNING and ON CONFLICT.
func (r reader) afterChange(st Statement) {
	switch st := st.(type) {
	case *Insert:
		if st.Conflict != nil {
			r.assignments(st.Conflict.Update)
			r.exprs(st.Conflict.Where)
		}
		r.items(st.Returning)
	case *Update:
		r.items(st.Returning)
	case *Delete:
		r.items(st.Returning)
	}
}

// with walks the queries of a WITH, and returns a reader that knows their names.
func (r reader) with(q *Query) reader {
	if q == nil {
		return r
	}
	r.defined = slices.Clip(r.defined)
	outer := len(r.defined)
	for _, c := range q.With {
		r.defined = append(r.defined, c.Name)
	}
	for i, c := range q.With {
		in := r
		if !q.Recursive {
			in.defined = r.defined[:outer+i]
		}
		in.query(c.Query)
	}
	return r
}

func (r reader) query(q *Query) {
	if q == nil {
		return
	}
	r = r.with(q)
	switch body := q.Body.(type) {
	case *Query:
		r.query(body)
	case *SetOp:
		intersect, except := body.Op == "intersect" && body.All, body.Op == "except"
		r.inside("INTERSECT", intersect).inside("EXCEPT", except && body.All).query(body.Left)
		r.inside("INTERSECT", intersect).inside("EXCEPT", except).query(body.Right)
	case *Select:
		rest := *body
		rest.From, r.in = nil, body
		r.from(body.From...)
		r.exprs(&rest)
	default:
		r.exprs(body)
	}
	for _, o := range q.Order {
		r.exprs(o.Expr)
	}
	r.exprs(q.Limit, q.Offset)
}

func (r reader) from(list ...From) {
	for _, f := range list {
		switch f := f.(type) {
		case *TableRef:
			if f.Name.Schema == "" && !slices.Contains(r.defined, f.Name.Name) {
				*r.found = append(*r.found, Read{f, r.in, r.within})
			}
			r.exprs(f.AsOf)
		case *SubQuery:
			r.query(f.Query)
		case *Join:
			r.inside("an outer join", f.Kind == "right" || f.Kind == "full").from(f.Left)
			r.inside("an outer join", f.Kind == "left" || f.Kind == "full").from(f.Right)
			r.exprs(f.On)
		default:
			r.exprs(f)
		}
	}
}

func (r reader) exprs(list ...any) {
	for _, x := range list {
		Walk(x, func(x any) bool {
			q, is := x.(*Query)
			if is {
				r.inside("a subquery", true).query(q)
			}
			return !is
		})
	}
}

func (r reader) items(list []Item) {
	for _, it := range list {
		r.exprs(it.Expr)
	}
}

func (r reader) assignments(list []Assign) {
	for _, a := range list {
		r.exprs(a.Value)
	}
}

// readAfterChange reports whether RETURNING or ON CONFLICT reads one of the queries of a WITH.
func readAfterChange(st Statement, with []CTE) bool {
	var found []Read
	reader{found: &found}.afterChange(st)
	return slices.ContainsFunc(found, func(r Read) bool {
		return slices.ContainsFunc(with, func(c CTE) bool { return c.Name == r.Table.Name.Name })
	})
}
