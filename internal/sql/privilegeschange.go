package sql

import (
	"reflect"

	"graven/internal/sql/bind"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// mayChange refuses an INSERT, UPDATE or DELETE that the user's rights do not cover. As in PostgreSQL, a statement
// that reads a column of its own table also requires select. Other statements pass.
func (b *planner) mayChange(st syntax.Statement) error {
	if b.session.rights() == nil {
		return nil
	}
	var (
		name      syntax.Name
		alias     string
		actions   Action
		returning []syntax.Item
		parts     []any // the other expressions that can see the table's row
	)
	switch st := st.(type) {
	case *syntax.Insert:
		name, alias, actions, returning = st.Table, st.Alias, ActionInsert, st.Returning
		if k := st.Conflict; k != nil && !reflect.DeepEqual(*k, syntax.Conflict{At: k.At}) { // it names an index
			if actions |= ActionSelect; k.Update != nil {
				actions |= ActionUpdate
			}
		}
	case *syntax.Update:
		name, alias, actions, returning, parts = st.Table, st.Alias, ActionUpdate, st.Returning, []any{st.Set, st.Where}
	case *syntax.Delete:
		name, alias, actions, returning, parts = st.Table, st.Alias, ActionDelete, st.Returning, []any{st.Where}
	default:
		return nil
	}
	t, err := b.target(name)
	if err != nil {
		return err
	}
	if err := b.session.mayTable(b.Catalog, t, actions); err != nil {
		return err
	}
	if alias == "" {
		alias = name.Name
	}
	if denied := b.maySelect(t); denied != nil && readsRow(t, alias, returning, parts) {
		return denied
	}
	return nil
}

// readsRow reports whether a RETURNING list or other expressions may read the row of t, which has the given alias.
// It errs towards true: an unqualified name in a subquery counts if t has such a column, even if the subquery's
// own table has one too.
func readsRow(t *tables.Table, alias string, returning []syntax.Item, parts []any) (reads bool) {
	for _, item := range returning {
		reads = reads || item.Star && item.Table == ""
	}
	ours := func(qualifier string) bool { return qualifier == alias || qualifier == t.Name }
	eachNode(reflect.ValueOf([]any{returning, parts}), func(node any) {
		switch x := node.(type) {
		case syntax.Item:
			reads = reads || x.Star && ours(x.Table)
		case syntax.Column:
			name := x.Name.Name
			reads = reads || ours(x.Schema) || x.Schema == "" && (ours(name) || name == bind.RowID || t.Column(name) != nil)
		}
	})
	return reads
}

// eachNode visits every struct in a syntax tree. Unlike syntax.Walk it needs no list of node types, so it cannot
// miss a type that is added later.
func eachNode(v reflect.Value, visit func(node any)) {
	walkNodes(v, func(node any) bool { visit(node); return true })
}

// walkNodes is [eachNode], but visits the parts of a node only if visit returns true.
func walkNodes(v reflect.Value, visit func(node any) bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		walkNodes(v.Elem(), visit)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			walkNodes(v.Index(i), visit)
		}
	case reflect.Struct:
		if !visit(v.Interface()) {
			return
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				walkNodes(v.Field(i), visit)
			}
		}
	}
}
