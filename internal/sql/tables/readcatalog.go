package tables

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"

	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// NewCatalog returns a catalogue without definitions.
func NewCatalog() *Catalog {
	return &Catalog{
		Counters: firstCounters(),
		byKey:    newOrdered[*filed](), index: newOrdered[*filed](),
		Tables: newOrdered[*Table](), Views: newOrdered[*ViewDef](), Sequences: newOrdered[*Sequence](),
		Schemas: newOrdered[*Schema](), Enums: newOrdered[*Enum](), Domains: newOrdered[*Domain](), Extensions: newOrdered[*Extension](),
	}
}

// ReadCatalog reads the catalogue at the position of a reader.
func ReadCatalog(r *Reader) (*Catalog, error) {
	from, to := CatalogKeys()
	return NewCatalog().readAll(r, r.Scan(from, to, false))
}

// readAll adds the documents of some items to c, and returns it.
func (c *Catalog) readAll(r *Reader, items iter.Seq2[Item, error]) (*Catalog, error) {
	var added []any
	for it, err := range items {
		if err != nil {
			return nil, err
		}
		key := string(it.Key)
		if strings.HasPrefix(key, CounterPrefix) {
			continue
		}
		text, err := r.Text(it)
		if err != nil {
			return nil, err
		}
		if err := c.read(key, text, it.Entry.Seq); err != nil {
			return nil, fmt.Errorf("key %q of the catalogue: %w", key, err)
		}
		if f := c.byKey.Get(key); f != nil {
			added = append(added, f.doc)
		}
	}
	if err := c.link(added); err != nil {
		return nil, err
	}
	return c, nil
}

// read adds the document at a key to the catalogue. It ignores keys that hold no definition.
func (c *Catalog) read(key string, text []byte, seq uint64) (err error) {
	prefix := key[:strings.IndexByte(key, ' ')+1]
	namespace, defines := namespaces[prefix]
	if !defines && key != CatalogKey {
		return nil
	}
	if err := proven.CheckDefinition(text); err != nil {
		return sqlstate.New(sqlstate.DataCorrupted, "the definition at %q: %v", key, err)
	}
	if key == CatalogKey {
		c.Counters = Counters{}
		if err = json.Unmarshal(text, &c.Counters); err == nil && (c.V < 1 || c.V > Format) {
			err = sqlstate.New(sqlstate.FeatureNotSupported, "the tables have format version %d, but this version of graven supports versions 1 to %d; a newer release wrote them, so upgrade Graven", c.V, Format)
		}
		return cmp.Or(err, checkCtypes(&c.Counters))
	}
	doc, name, number, err := readDefinition(prefix, text)
	if err == nil {
		err = checkCtypes(doc)
	}
	if err != nil {
		return err
	}
	// Whoever holds the vault could write two definitions, of which one reader takes the first and another the second.
	if key != string(DocKey(prefix, name)) || c.taken(namespace, name, number) {
		return sqlstate.New(sqlstate.DataCorrupted, "the name %q does not match the key, or another object has that name or the number %d", name, number)
	}
	if v, is := doc.(*ViewDef); is {
		v.Seq, v.Derived = seq, new(atomic.Pointer[[]ViewSource])
	}
	c.Add(doc)
	return nil
}

// namespaces tell, for each key prefix, among which definitions a name is unique.
var namespaces = map[string]string{
	TablePrefix: "relation ", ViewPrefix: "relation ", SequencePrefix: "relation ",
	EnumPrefix: "type ", DomainPrefix: "type ", SchemaPrefix: "schema ", ExtensionPrefix: "extension ",
}

func readDefinition(prefix string, text []byte) (doc any, name string, number int64, err error) {
	switch prefix {
	case TablePrefix:
		t, err := ReadTable(text)
		if err != nil {
			return nil, "", 0, err
		}
		return t, t.Name, t.Number, nil
	case ViewPrefix:
		v := &ViewDef{}
		err = json.Unmarshal(text, v)
		return v, v.Name, v.Number, err
	case SequencePrefix:
		q := &Sequence{}
		err = json.Unmarshal(text, q)
		return q, q.Name, q.Number, err
	case SchemaPrefix:
		s := &Schema{}
		err = json.Unmarshal(text, s)
		return s, s.Name, s.Number, err
	case EnumPrefix:
		e := &Enum{}
		err = json.Unmarshal(text, e)
		return e, e.Name, e.Number, err
	case DomainPrefix:
		d := &Domain{}
		if err = json.Unmarshal(text, d); err == nil {
			d.Typ, err = readType(d.Type)
		}
		return d, d.Name, d.Number, err
	}
	x := &Extension{}
	err = json.Unmarshal(text, x)
	return x, x.Name, x.Number, err
}

// readType reads the member "type" of a definition, which names a built-in type.
func readType(name string) (types.Type, error) {
	x, err := syntax.ParseExpr("null::" + name)
	if cast, ok := x.(*syntax.Cast); ok && err == nil && cast.Type.Def == nil {
		return cast.Type, nil
	}
	return types.Type{}, sqlstate.New(sqlstate.DataCorrupted, "a definition has the unknown type %q", name)
}

func ofType[T any](docs []any) (list []T) {
	for _, doc := range docs {
		if doc, is := doc.(T); is {
			list = append(list, doc)
		}
	}
	return list
}

// link gives the columns and domains that were added the enum types that they name.
func (c *Catalog) link(added []any) error {
	for _, e := range ofType[*Enum](added) {
		c.Define(e)
	}
	linked := func(t *types.Type, enum, user string) error {
		if enum == "" {
			return nil
		}
		e := c.Enums.Get(enum)
		if e == nil || t.Kind != types.Text {
			return sqlstate.New(sqlstate.DataCorrupted, "%q uses the enum %q, which does not exist or is not stored as text", user, enum)
		}
		t.Kind, t.Def = types.Enum, e.Typ.Def
		return nil
	}
	for _, d := range ofType[*Domain](added) {
		if err := linked(&d.Typ, d.Enum, d.Name); err != nil {
			return err
		}
	}
	for _, t := range ofType[*Table](added) {
		for i := range t.Columns {
			column := &t.Columns[i]
			if t.Temporary() && !c.HasType(column.Enum) { // another session may have dropped the type
				continue
			}
			if column.Domain != "" && c.Domains.Get(column.Domain) == nil {
				return sqlstate.New(sqlstate.DataCorrupted, "%q uses the domain %q, which does not exist", t.Name, column.Domain)
			}
			if err := linked(&column.Typ, column.Enum, t.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// Define sets the Typ of an enum from its definition.
func (c *Catalog) Define(e *Enum) {
	schema, name := c.Split(e.Name)
	e.Typ = types.EnumOf(uint32(OID(e.Number)), schema, name, e.Labels)
}

// The members and the column types of version 1 of the format.
var (
	firstMembers = strings.Fields(`table name columns primary primaryName indexes checks foreign last members column member type notNull
		default identity computed missing index unique rule building shown check notValid references refs onDelete onUpdate match
		deferrable view query sequence start increment min max`)
	// These members do not change how rows and entries are read, so a reader of version 1 can ignore them.
	remarks    = []string{"options", "primaryOptions", "keys", "sources"}
	firstKinds = []types.Kind{
		types.Bool, types.Int2, types.Int4, types.Int8, types.Float4, types.Float8, types.Numeric, types.Text, types.Varchar, types.Padded,
		types.Name, types.Char, types.Bytea, types.UUIDs, types.Date, types.Timestamp, types.TimestampTZ, types.Time64, types.JSON, types.JSONB,
	}
)

// VersionOf returns the oldest version of the format that has a definition. text is its document.
func VersionOf(doc any, text []byte) int {
	if t, ok := doc.(*Table); ok && slices.ContainsFunc(t.Columns, Column.missingIsSpecial) {
		return specialVersion
	}
	if t, ok := doc.(*Table); ok && (slices.ContainsFunc(t.Columns, func(c Column) bool {
		return !slices.Contains(firstKinds, c.Typ.Kind) || strings.HasPrefix(c.Type, "bpchar")
	}) || slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Computed() })) {
		return 2
	}
	var tree any
	if json.Unmarshal(text, &tree) != nil || hasNewMember(tree) {
		return 2
	}
	return 1
}

func hasNewMember(v any) bool {
	switch v := v.(type) {
	case []any:
		return slices.ContainsFunc(v, hasNewMember)
	case map[string]any:
		for name, member := range v {
			if !slices.Contains(remarks, name) && (!slices.Contains(firstMembers, name) || hasNewMember(member)) {
				return true
			}
		}
	}
	return false
}
