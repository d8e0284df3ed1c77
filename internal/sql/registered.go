package sql

import (
	"errors"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// Things that have names have numbers too, and types for those: 'orders'::regclass is a number, and is shown as orders.

func (s *Session) catalogNow() (*tables.Catalog, error) {
	r, err := s.reader(false)
	if err != nil {
		return nil, err
	}
	return s.catalogOf(r)
}

// registered finds the number of what has a name: 'orders'::regclass.
func (s *Session) registered(kind types.Kind, name string) (any, error) {
	if name == "-" {
		return int64(0), nil
	}
	if n, err := types.Parse(types.Of(types.OID), name); err == nil {
		return n, nil
	}
	return s.registeredAs(kind, name)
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

// registeredAs is registered for a name alone: digits are no number here.
func (s *Session) registeredAs(kind types.Kind, name string) (any, error) {
	c, err := s.catalogNow()
	if err != nil {
		return nil, err
	}
	if kind == types.Regtype {
		return s.typeOID(c, name)
	}
	if kind == types.Regproc {
		name, _, _ = strings.Cut(name, "(") // A regprocedure also lists the argument types.
	}
	n, err := syntax.ParseName(name)
	if err != nil {
		return nil, err
	}
	if kind != types.Regclass && kind != types.Regproc && n.Schema != "" {
		return nil, sqlstate.New(sqlstate.BadName, "invalid name syntax")
	}
	if err := noSchema(c, n.Schema); err != nil {
		return nil, err
	}
	switch kind {
	case types.Regclass:
		t := pgcatalog.Tables()[n.Name]
		if t != nil && (n.Schema == t.Schema || n.Schema == "" && t.Schema == "pg_catalog") {
			return t.OID, nil
		}
		if n.Schema == pgcatalog.HistorySchema { // only with the schema: a migration may ask whether its own t_history exists
			if oid, found := s.historyOID(c, n); found {
				return oid, nil
			}
		}
		if oid, found := pgcatalog.RelationOID(c, s.relationName(c, n)); found {
			return oid, nil
		}
		return nil, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", n)
	case types.Regnamespace:
		if oid, found := s.system(c).SchemaOID(n.Name); found {
			return oid, nil
		}
		return nil, sqlstate.New(sqlstate.NoSchema, "schema %q does not exist", n.Name)
	case types.Regrole:
		if r, err := s.visibleRole(n.Name); err != nil {
			return nil, err
		} else if r != nil {
			return r.oid, nil
		}
		return nil, sqlstate.New(sqlstate.UndefinedObject, "role %q does not exist", n.Name)
	}
	if oid, found := pgcatalog.FunctionOID(n.Name); found {
		return oid, nil
	}
	return nil, sqlstate.New(sqlstate.UndefinedFunction, "function %q does not exist in pg_proc, which lists only the input and output functions of types", name)
}

// typeOID finds a type by any spelling that a cast accepts, or by its name in pg_type.
func (s *Session) typeOID(c *tables.Catalog, name string) (any, error) {
	if n, err := syntax.ParseName(name); err == nil && (n.Schema == "" || n.Schema == "pg_catalog") && !strings.EqualFold(strings.TrimSpace(name), "char") {
		if t, found := pgcatalog.BuiltinType(n.Name); found {
			return int64(t.OID()), nil
		}
	}
	x, err := syntax.ParseExpr("null::" + name)
	if e := (*sqlstate.Error)(nil); errors.As(err, &e) {
		if e.At = 0; e.Code == sqlstate.FeatureNotSupported { // PostgreSQL has the type, but this database does not.
			e.Code = sqlstate.UndefinedObject
		}
		return nil, e
	}
	cast, is := x.(*syntax.Cast)
	if !is {
		return nil, sqlstate.New(sqlstate.Syntax, "invalid type name %q", name)
	}
	t := cast.Type
	if t.Kind != types.Unresolved {
		return int64(t.Plain().OID()), nil
	}
	if err := noSchema(c, t.Def.Schema); err != nil {
		return nil, err
	}
	oid, found := s.system(c).UserTypeOID(s.typeName(c, t.Def.Schema, t.Def.Name))
	if element, is := strings.CutPrefix(t.Def.Name, "_"); is && !found && !t.Array {
		oid, found = s.system(c).UserTypeOID(s.typeName(c, t.Def.Schema, element))
		t.Array = true
	}
	switch {
	case !found && strings.TrimPrefix(name, "pg_catalog.") == "trigger":
		return pgcatalog.TriggerOID, nil
	case !found:
		return nil, sqlstate.New(sqlstate.UndefinedObject, "type %q does not exist", name)
	case t.Array:
		oid++
	}
	return oid, nil
}

// nameOf is the way back. What has no name is shown as its number.
func (s *Session) nameOf(kind types.Kind, oid int64) (string, error) {
	c, err := s.catalogNow()
	if err != nil {
		return "", err
	}
	name := ""
	switch kind {
	case types.Regclass:
		name, _, _ = s.system(c).RelationName(oid)
	case types.Regtype:
		name, _ = s.system(c).FormatType(oid, nil)
	case types.Regnamespace:
		if schema, found := s.system(c).SchemaName(oid); found {
			name = builtin.QuoteName(schema)
		}
	case types.Regrole:
		if r, err := s.visibleRole(oid); err != nil {
			return "", err
		} else if r != nil {
			name = builtin.QuoteName(r.name)
		}
	case types.Regproc:
		name = pgcatalog.FunctionName(oid)
	}
	switch {
	case name != "":
		return name, nil
	case oid == 0:
		return "-", nil
	}
	return types.Format(types.Of(types.OID), oid), nil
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

// RegisteredCast converts between names and the reg* types. It returns nil for any other conversion.
func (b *planner) RegisteredCast(n *bind.Node, to types.Type, how int) (*bind.Node, error) {
	from := n.Typ
	var convert func(s *Session, v any) (any, error)
	switch literal := n.IsConst && from.Kind == types.Unknown && n.Value != nil; {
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
			v, err := convert(b.session, n.Value)
			if err != nil {
				return nil, b.At(err, n.At)
			}
			return bind.Constant(to, v), nil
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
	m := bind.Apply("registered", to, func(e *builtin.Env, a []any) (any, error) { return convert(sessionOf(e), a[0]) }, n)
	m.At = n.At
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
