package sql

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// maxLabel is the length of the longest enum label, in bytes.
const maxLabel = 63

// newTypeName returns the catalogue name for a new enum or domain.
func (d *definer) newTypeName(n syntax.Name) (string, error) {
	name, err := d.session.newName(d.catalog, n)
	if err != nil {
		return "", err
	}
	return name, d.freeType(name)
}

// freeType refuses the name of a type, and that of a table or view, which PostgreSQL gives to the type of its rows.
func (d *definer) freeType(name string) error {
	if d.catalog.SchemaOf(name) == tables.Temp {
		return sqlstate.New(sqlstate.FeatureNotSupported, "a temporary type is not supported")
	}
	if d.catalog.HasType(name) || d.catalog.Tables.Get(name) != nil || d.catalog.Views.Get(name) != nil {
		return typeExists(d.catalog.Local(name))
	}
	return nil
}

func typeExists(name string) error {
	return sqlstate.New(sqlstate.DuplicateObject, "type %q already exists", name)
}

func checkLabel(label string) error {
	if len(label) > maxLabel {
		e := sqlstate.New(sqlstate.BadName, "invalid enum label %.200q", label)
		e.Detail = "Labels must be 63 bytes or less."
		return e
	}
	return nil
}

func (d *definer) createEnum(st *syntax.CreateEnum) error {
	name, err := d.newTypeName(st.Name)
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, label := range st.Labels {
		if err := checkLabel(label); err != nil {
			return err
		}
		if seen[label] {
			return sqlstate.New(sqlstate.UniqueViolation, "enum label %q is given more than once", label)
		}
		seen[label] = true
	}
	return d.saveEnum(tables.Enum{Number: d.number(name), Name: name, Labels: st.Labels})
}

func (d *definer) saveEnum(e tables.Enum) error {
	d.catalog.Define(&e)
	return d.save(tables.EnumPrefix, e.Name, &e)
}

func (d *definer) alterEnum(st *syntax.AlterEnum) error {
	t, domain, err := d.session.userType(d.catalog, syntax.UserType(st.Name))
	if err != nil {
		return err
	}
	if domain != nil {
		return sqlstate.New(sqlstate.WrongObjectType, "%s is not an enum", domain.Name)
	}
	e := *d.catalog.Enums.Get(tables.Join(t.Def.Schema, t.Def.Name))
	if err := checkLabel(st.Label); err != nil {
		return err
	}
	at := len(e.Labels)
	for _, other := range []*string{st.From, st.Before, st.After} {
		if other == nil {
			continue
		}
		if at = slices.Index(e.Labels, *other); at < 0 {
			return sqlstate.New(sqlstate.InvalidParameter, "%q is not an existing enum label", *other)
		}
	}
	if slices.Contains(e.Labels, st.Label) {
		return d.session.unless(st.IfNotExists, sqlstate.New(sqlstate.DuplicateObject, "enum label %q already exists", st.Label))
	}
	e.Labels = slices.Clone(e.Labels)
	switch {
	case st.From != nil:
		if err := d.unusedEnum(e.Name); err != nil {
			return err
		}
		e.Labels[at] = st.Label
	case st.After != nil:
		e.Labels = slices.Insert(e.Labels, at+1, st.Label)
	default:
		e.Labels = slices.Insert(e.Labels, at, st.Label)
	}
	if txn := d.session.txn; txn != nil && st.From == nil && !txn.ingests { // an ingest commits a label with its first row
		txn.newLabels = append(txn.newLabels, enumLabel{t.Def.OID, st.Label})
	}
	return d.saveEnum(e)
}

// enumLabel is a label of the enum with an OID.
type enumLabel struct {
	oid   uint32
	label string
}

// refuseNewLabel refuses a value with a label that the transaction has added, as PostgreSQL does.
func (s *Session) refuseNewLabel(t types.Type, v any) error {
	if t.Kind != types.Enum || s.txn == nil || s.txn.newLabels == nil {
		return nil
	}
	values, isArray := v.([]any)
	if !isArray {
		values = []any{v}
	}
	for _, v := range types.Elements(values) {
		if label, is := v.(string); is && slices.Contains(s.txn.newLabels, enumLabel{t.Def.OID, label}) {
			return hinted("55P04", fmt.Sprintf("unsafe use of new value %q of enum type %s", label, t.Elem()), "New enum values must be committed before they can be used.")
		}
	}
	return nil
}

// unusedEnum refuses to rename a label of an enum that is in use: rows and expressions hold labels as text.
func (d *definer) unusedEnum(name string) error {
	err := d.dropUsers(object{name: name, isType: true}, "type "+name, false)
	var used *sqlstate.Error
	if !errors.As(err, &used) || used.Code != sqlstate.DependentObjects {
		return err
	}
	e := sqlstate.New(sqlstate.FeatureNotSupported, "renaming a value of enum %s is not supported while the type is in use, because rows hold the label itself", name)
	e.Detail, e.Hint = used.Detail, "Add the new value with ALTER TYPE … ADD VALUE, and update the rows."
	return e
}

// renameType gives an enum or a domain another catalogue name.
func (d *definer) renameType(name, to string) error {
	if err := d.freeType(to); err != nil {
		return err
	}
	if err := d.renameEverywhere(object{name: name, isType: true}, to); err != nil {
		return err
	}
	if old := d.catalog.Enums.Get(name); old != nil {
		e := *old
		e.Name = to
		return errors.Join(d.forget(tables.EnumPrefix, name), d.saveEnum(e), d.reload())
	}
	m := cloneDomain(d.catalog.Domains.Get(name))
	m.Name = to
	return errors.Join(d.forget(tables.DomainPrefix, name), d.save(tables.DomainPrefix, to, m))
}

// reload reads the statement's catalogue again, so that columns have the types that were changed.
func (d *definer) reload() error {
	c, err := d.session.catalogWithWrites(d.reader)
	if err == nil {
		*d.catalog = *c.Clone()
	}
	return err
}

// dropType drops an enum or a domain.
func (d *definer) dropType(name string, cascade bool) error {
	if err := d.dropUsers(object{name: name, isType: true}, "type "+name, cascade); err != nil {
		return err
	}
	if d.catalog.Enums.Get(name) != nil {
		return d.forget(tables.EnumPrefix, name)
	}
	return d.forget(tables.DomainPrefix, name)
}

// currentType returns the type of a parameter as a catalogue defines it: an enum may have new labels by now.
func (s *Session) currentType(c *tables.Catalog, t types.Type) (types.Type, error) {
	if t.Kind != types.Enum {
		t, _, err := s.userType(c, t)
		return t, err
	}
	now, ok := c.TypeByOID(int64(t.OID()))
	if !ok {
		return t, sqlstate.New(sqlstate.UndefinedObject, "type %s does not exist", t)
	}
	return now, nil
}

// currentTypes returns types with the labels that their enums have now. If that is unknown, it returns them unchanged.
func (s *Session) currentTypes(list []types.Type) []types.Type {
	if !slices.ContainsFunc(list, func(t types.Type) bool { return t.Kind == types.Enum }) {
		return list
	}
	list = slices.Clone(list)
	for i, t := range list {
		if now, ok := s.TypeByOID(t.OID()); ok && t.Kind == types.Enum {
			list[i] = now
		}
	}
	return list
}

// TypeByOID returns the type that a client names by its number, also an enum or a domain. For a domain it returns the base type.
func (s *Session) TypeByOID(oid uint32) (types.Type, bool) {
	if t, ok := types.ByOID(oid); ok {
		return t, true
	}
	c, err := s.catalogNow()
	if err != nil {
		return types.Type{}, false
	}
	return c.TypeByOID(int64(oid))
}
