package sql

import (
	"maps"
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// Things that have names have numbers too, and types for those: 'orders'::regclass is a number, and is shown as orders.

// namespaces are the schemas by their numbers.
var namespaces = map[int64]string{catalogOID: "pg_catalog", publicOID: "public", schemaOID: "information_schema"}

func (s *Session) catalogNow() (*tables.Catalog, error) {
	r, err := s.reader(false)
	if err != nil {
		return nil, err
	}
	return s.catalogOf(r)
}

// registered finds the number of what has a name: 'orders'::regclass.
func (s *Session) registered(kind types.Kind, name string) (any, error) {
	if n, err := types.Parse(types.Of(types.OID), name); err == nil {
		return n, nil
	}
	if kind == types.Regtype { // it may have several words
		element, array := strings.CutSuffix(strings.TrimPrefix(name, "pg_catalog."), "[]")
		if t, ok := types.Named(strings.Trim(element, `"`)); ok {
			t.Array = array
			return int64(t.OID()), nil
		}
		return nil, sqlstate.New(sqlstate.UndefinedObject, "type %q does not exist", name)
	}
	n, err := syntax.ParseName(name)
	if err != nil {
		return nil, err
	}
	short := n.Name
	c, err := s.catalogNow()
	if err != nil {
		return nil, err
	}
	switch kind {
	case types.Regclass:
		if oid, found := relationOID(c, s.relationName(c, n)); found {
			return oid, nil
		}
		if t := systemTables[short]; t != nil && (n.Schema == t.schema || n.Schema == "") {
			return systemNumbers[short], nil
		}
		if n.Schema != "" && !slices.Contains(slices.Collect(maps.Values(namespaces)), n.Schema) {
			return nil, sqlstate.New(sqlstate.NoSchema, "schema %q does not exist", n.Schema)
		}
		return nil, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", name)
	case types.Regnamespace:
		for oid, n := range namespaces {
			if n == short {
				return oid, nil
			}
		}
		return nil, sqlstate.New(sqlstate.NoSchema, "schema %q does not exist", name)
	case types.Regrole:
		if short == s.actor {
			return ownerOID, nil
		}
		return nil, sqlstate.New(sqlstate.UndefinedObject, "role %q does not exist", name)
	}
	if short == "array_in" { // by which clients tell types that are arrays
		return arrayIn, nil
	}
	return nil, sqlstate.New(sqlstate.UndefinedFunction, "function %q does not exist", name)
}

// registeredFunctions find the number of what has a name, or NULL if there is nothing with it.
func registeredFunctions(m builtin.Registry) {
	for name, kind := range map[string]types.Kind{
		"to_regclass": types.Regclass, "to_regtype": types.Regtype, "to_regnamespace": types.Regnamespace, "to_regrole": types.Regrole,
	} {
		m.Add(name, "text", strings.TrimPrefix(name, "to_"), func(e *builtin.Env, a []any) (any, error) {
			n, err := sessionOf(e).registeredAs(kind, a[0].(string))
			switch sqlstate.Of(err) {
			case sqlstate.UndefinedTable, sqlstate.UndefinedObject, sqlstate.NoSchema:
				return nil, nil
			}
			return n, err
		}).Wild = true
	}
}

// registeredAs is registered for a name alone: a number is none, and its schema must be there.
func (s *Session) registeredAs(kind types.Kind, name string) (any, error) {
	if kind == types.Regtype {
		return s.registered(kind, name)
	}
	parts, err := builtin.NameParts(name)
	if err != nil {
		if strings.ContainsAny(name, ` "`) || strings.Contains("."+name+".", "..") {
			return nil, sqlstate.New(sqlstate.BadName, "invalid name syntax")
		}
		return nil, nil
	}
	list := parts.([]any)
	if len(list) > 1 {
		if _, err := s.registered(types.Regnamespace, list[0].(string)); err != nil {
			return nil, err
		}
	}
	return s.registered(kind, list[len(list)-1].(string))
}

// nameOf is the way back. What has no name is shown as its number.
func (s *Session) nameOf(kind types.Kind, oid int64) (string, error) {
	number := types.Format(types.Of(types.OID), oid)
	switch kind {
	case types.Regclass:
		if name, visible, found := systemNamed(oid); visible {
			return name, nil
		} else if found {
			return "information_schema." + name, nil
		}
		c, err := s.catalogNow()
		if err != nil {
			return "", err
		}
		if name, found := relationName(c, oid); found {
			return builtin.QuoteName(name), nil
		}
	case types.Regtype:
		if t, ok := types.ByOID(uint32(oid)); ok {
			return t.String(), nil
		}
	case types.Regnamespace:
		if name, ok := namespaces[oid]; ok {
			return name, nil
		}
	case types.Regrole:
		if oid == ownerOID {
			return builtin.QuoteName(s.actor), nil
		}
	case types.Regproc:
		if oid == arrayIn {
			return "array_in", nil
		}
	}
	if oid == 0 {
		return "-", nil
	}
	return number, nil
}

// named gives a query's numbers of things their names, for who shows them.
func (s *Session) named(columns []Column, give func(row []any) error) func(row []any) error {
	if !slices.ContainsFunc(columns, func(c Column) bool { return c.Type.Elem().IsRegistered() }) {
		return give
	}
	return func(row []any) (err error) {
		for i, c := range columns {
			if c.Type.Elem().IsRegistered() {
				if row[i], err = s.withNames(c.Type.Kind, row[i]); err != nil {
					return err
				}
			}
		}
		return give(row)
	}
}

// registeredCast converts between names and the reg* types. It returns nil for any other conversion.
func (b *binder) registeredCast(n *node, to types.Type, how int) (*node, error) {
	from := n.typ
	var convert func(s *Session, v any) (any, error)
	switch literal := n.isConst && from.Kind == types.Unknown && n.value != nil; {
	case to.Elem().IsRegistered() && (literal || from.IsText() && builtin.Converts(from, to, how)):
		convert = func(s *Session, v any) (any, error) {
			if !to.Array {
				return s.registered(to.Kind, v.(string))
			}
			names, err := types.Parse(types.ArrayOf(types.Of(types.Text)), v.(string))
			if err != nil {
				return nil, err
			}
			return s.numbersOf(to.Kind, names)
		}
		if literal {
			b.depends(tables.CatalogKey)
			v, err := convert(b.session, n.value)
			if err != nil {
				return nil, b.at(err, n.at)
			}
			return constant(to, v), nil
		}
	case to.Array && to.Elem().IsRegistered() && from.Array && from.Elem().IsText() && how == builtin.Explicitly:
		convert = func(s *Session, v any) (any, error) { return s.numbersOf(to.Kind, v) }
	case from.Elem().IsRegistered() && to.Elem().IsText() && builtin.Converts(from, to, how):
		convert = func(s *Session, v any) (any, error) {
			named, err := s.withNames(from.Kind, v)
			if err != nil {
				return nil, err
			}
			return builtin.Convert(types.Format(from, named), types.Of(types.Text), to, how)
		}
	default:
		return nil, nil
	}
	m := apply("registered", to, func(e *builtin.Env, a []any) (any, error) { return convert(sessionOf(e), a[0]) }, n)
	m.at = n.at
	return m, nil
}

// numbersOf replaces the names in a value of a reg* type, or in an array of one, with object identifiers.
func (s *Session) numbersOf(kind types.Kind, v any) (any, error) {
	return eachElement(v, func(v any) (any, error) {
		if name, is := v.(string); is {
			return s.registered(kind, name)
		}
		return v, nil
	})
}

// withNames is the reverse of numbersOf.
func (s *Session) withNames(kind types.Kind, v any) (any, error) {
	return eachElement(v, func(v any) (any, error) {
		n, is := v.(int64)
		if !is {
			return v, nil
		}
		name, err := s.nameOf(kind, n)
		return types.Registered{Number: n, Name: name}, err
	})
}

// eachElement converts the elements of an array, or a value that is no array.
func eachElement(v any, convert func(any) (any, error)) (_ any, err error) {
	list, is := v.([]any)
	if !is {
		return convert(v)
	}
	list = slices.Clone(list)
	for i := range list {
		if list[i], err = convert(list[i]); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// registeredArgs looks up the arguments that were given as names for parameters of a reg* type.
func (s *Session) registeredArgs(params []types.Type, args []any) (_ []any, err error) {
	for i, t := range params {
		if t.Elem().IsRegistered() && i < len(args) {
			args = slices.Clone(args)
			if args[i], err = s.numbersOf(t.Kind, args[i]); err != nil {
				return nil, err
			}
		}
	}
	return args, nil
}
