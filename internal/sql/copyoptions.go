package sql

import (
	"slices"

	"graven/internal/sql/copyfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// copyBinder returns a binder for the catalogue that the session sees now.
func (s *Session) copyBinder(st *syntax.Copy) (*planner, error) {
	if err := s.aborted(st); err != nil {
		return nil, err
	}
	r, err := s.reader(false)
	if err != nil {
		return nil, err
	}
	c, err := s.catalogOf(r)
	if err != nil {
		return nil, err
	}
	return s.planner(c, ""), nil
}

// copyTable finds the table that a COPY names.
func (b *planner) copyTable(st *syntax.Copy) (*tables.Table, error) {
	t, err := b.target(st.Table)
	if err == nil || sqlstate.Of(err) != sqlstate.FeatureNotSupported {
		return t, withoutPosition(err)
	}
	if st.From {
		return nil, sqlstate.New(sqlstate.WrongObjectType, "cannot copy to view %q", st.Table.Name)
	}
	view := sqlstate.New(sqlstate.WrongObjectType, "cannot copy from view %q", st.Table.Name)
	view.Hint = "Try the COPY (SELECT ...) TO variant."
	return nil, view
}

// withoutPosition removes the position from an error of a binder that does not have the statement's text.
func withoutPosition(err error) error {
	if e, ok := err.(*sqlstate.Error); ok {
		plain := *e
		plain.At = 0
		return &plain
	}
	return err
}

// copyColumns checks a list of columns. Without one, it returns all that are not generated.
func copyColumns(t *tables.Table, names []string) ([]string, error) {
	if names == nil {
		for _, c := range t.Columns {
			if c.Computed == "" {
				names = append(names, c.Name)
			}
		}
		return names, nil
	}
	for i, name := range names {
		switch c := t.Column(name); {
		case c == nil:
			_, err := t.NumbersOf([]string{name})
			return nil, err
		case c.Computed != "":
			err := sqlstate.New(sqlstate.BadColumnReference, "column %q is a generated column", name)
			err.Detail = "Generated columns cannot be used in COPY."
			return nil, err
		case slices.Contains(names[:i], name):
			return nil, sqlstate.New(sqlstate.DuplicateColumn, "column %q specified more than once", name)
		}
	}
	return names, nil
}

// copyOptions describes the data of a COPY with these columns. t is nil if they are a query's.
func (s *Session) copyOptions(st *syntax.Copy, t *tables.Table, columns []string) (o copyfmt.Options, err error) {
	first := func(text string) byte { return (text + "\x00")[0] } // a program may leave them empty for CopyIn.Run
	o = copyfmt.Options{
		Columns: columns, CSV: st.CSV, Binary: st.Binary, Null: st.NullText(), Header: st.Header, Match: st.Match,
		Delimiter: first(st.Delimiter), Quote: first(st.Quote), Escape: first(st.Escape),
	}
	encoding := s.Setting("client_encoding")
	if st.Encoding != nil {
		encoding = *st.Encoding
	}
	if o.Encoding, err = copyfmt.EncodingNamed(encoding); err != nil {
		return o, err
	}
	if slices.Equal(st.ForceQuote, []string{"*"}) {
		o.ForceQuote = slices.Repeat([]bool{true}, len(columns))
	} else if o.ForceQuote, err = markColumns("FORCE_QUOTE", st.ForceQuote, t, columns); err != nil {
		return o, err
	}
	if o.ForceNotNull, err = markColumns("FORCE_NOT_NULL", st.ForceNotNull, t, columns); err != nil {
		return o, err
	}
	o.ForceNull, err = markColumns("FORCE_NULL", st.ForceNull, t, columns)
	return o, err
}

// markColumns turns the names that an option lists into a flag for each column of the COPY.
func markColumns(option string, names []string, t *tables.Table, columns []string) ([]bool, error) {
	if names == nil {
		return nil, nil
	}
	if t != nil {
		if _, err := copyColumns(t, names); err != nil {
			return nil, err
		}
	}
	marked := make([]bool, len(columns))
	for _, name := range names {
		switch i := slices.Index(columns, name); {
		case i < 0 && t == nil:
			return nil, sqlstate.New(sqlstate.UndefinedColumn, "column %q does not exist", name)
		case i < 0:
			return nil, sqlstate.New(sqlstate.BadColumnReference, "%s column %q not referenced by COPY", option, name)
		case marked[i]:
			return nil, sqlstate.New(sqlstate.DuplicateColumn, "column %q specified more than once", name)
		default:
			marked[i] = true
		}
	}
	return marked, nil
}
