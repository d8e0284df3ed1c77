package tables

import (
	"slices"
	"strings"

	"graven/internal/sql/types"
)

// The key prefixes of the definitions that version 2 of the format adds.
const (
	SchemaPrefix    = "/schema "
	EnumPrefix      = "/enum "
	DomainPrefix    = "/domain "
	ExtensionPrefix = "/extension "
)

// The schemas that exist without a definition.
const (
	Public = "public"
	Temp   = "pg_temp" // the temporary objects of one session; they never reach the ledger
)

// Schema is a namespace. The catalogue name of an object in it is the schema's name, a dot, and the object's name.
// Objects in [Public] have no prefix.
type Schema struct {
	Number  int64  `json:"schema"`
	Name    string `json:"name"`
	Comment string `json:"comment,omitempty"`
}

// Enum is a type whose values are labels in a given order. Rows and keys hold the labels as text.
type Enum struct {
	Number  int64    `json:"enum"`
	Name    string   `json:"name"`
	Labels  []string `json:"labels"`
	Comment string   `json:"comment,omitempty"`

	Typ types.Type `json:"-"`
}

// Domain is a type with constraints. In its checks, VALUE stands for the value.
type Domain struct {
	Number  int64   `json:"domain"`
	Name    string  `json:"name"`
	Type    string  `json:"type"`
	Enum    string  `json:"enum,omitempty"` // as in [Column]
	NotNull bool    `json:"notNull,omitempty"`
	Default string  `json:"default,omitempty"`
	Checks  []Check `json:"checks,omitempty"`
	Comment string  `json:"comment,omitempty"`

	Typ types.Type `json:"-"` // the base type
}

// Extension records that CREATE EXTENSION named one whose functions are built in.
type Extension struct {
	Number  int64  `json:"extension"`
	Name    string `json:"name"`
	Schema  string `json:"schema"`
	Comment string `json:"comment,omitempty"`
}

// OID returns the object identifier that clients see for the definition with a number. The 4,095 identifiers
// after it are for the parts of that definition, such as the indexes of a table or the array of a type.
func OID(number int64) int64 { return 16384 + number*4096 }

// NumberOfOID returns the number of the definition that has an object identifier, or whose part has it.
func NumberOfOID(oid int64) int64 { return (oid - OID(0)) / 4096 }

// Join returns the catalogue name of an object in a schema.
func Join(schema, name string) string {
	if schema == Public || schema == "" {
		return name
	}
	return schema + "." + name
}

// Split returns the schema of a catalogue name, and the name within that schema. A name in [Public] may
// contain a dot, but never after the name of a schema.
func (c *Catalog) Split(name string) (schema, local string) {
	if schema, local, ok := strings.Cut(name, "."); ok && (schema == Temp || c.Schemas.Get(schema) != nil) {
		return schema, local
	}
	return Public, name
}

// SchemaOf returns the schema of a catalogue name.
func (c *Catalog) SchemaOf(name string) string {
	schema, _ := c.Split(name)
	return schema
}

// Local returns a catalogue name without its schema.
func (c *Catalog) Local(name string) string {
	_, local := c.Split(name)
	return local
}

// Beside returns the catalogue name of local in the schema that the object named other is in.
func (c *Catalog) Beside(other, local string) string { return Join(c.SchemaOf(other), local) }

// HasSchema reports whether objects can be created in a schema.
func (c *Catalog) HasSchema(name string) bool {
	return name == Temp || name == Public && !c.NoPublic || c.Schemas.Get(name) != nil
}

// IndexOwner returns the table that has the index with a catalogue name, or nil. An index is in its table's
// schema, and its definition holds only the local name. Hidden indexes of foreign keys are not found.
func (c *Catalog) IndexOwner(name string) *Table {
	local := c.Local(name)
	for _, t := range c.WithIndex(name) {
		if slices.ContainsFunc(t.AllIndexes(), func(x Index) bool { return x.Name == local }) {
			return t
		}
	}
	return nil
}

// HasRelation reports whether a table, view, sequence or index has a catalogue name.
func (c *Catalog) HasRelation(name string) bool {
	return c.Tables.Get(name) != nil || c.Views.Get(name) != nil || c.Sequences.Get(name) != nil || c.IndexOwner(name) != nil
}

// HasType reports whether an enum or a domain has a catalogue name.
func (c *Catalog) HasType(name string) bool {
	return c.Enums.Get(name) != nil || c.Domains.Get(name) != nil
}

// TypeByOID returns the enum or domain with an object identifier, or the array of an enum. A domain is returned
// as its base type.
func (c *Catalog) TypeByOID(oid int64) (types.Type, bool) {
	for _, e := range c.Enums.All() {
		for _, t := range []types.Type{e.Typ, types.ArrayOf(e.Typ)} {
			if int64(t.OID()) == oid {
				return t, true
			}
		}
	}
	for _, d := range c.Domains.All() {
		if OID(d.Number) == oid {
			return d.Typ, true
		}
	}
	return types.Type{}, false
}

// Clone returns a catalogue with the same definitions, to which others can be added.
func (c *Catalog) Clone() *Catalog {
	return &Catalog{
		Counters: c.Counters, Tables: c.Tables.clone(), Views: c.Views.clone(), Sequences: c.Sequences.clone(),
		Schemas: c.Schemas.clone(), Enums: c.Enums.clone(), Domains: c.Domains.clone(), Extensions: c.Extensions.clone(),
		byKey: c.byKey.clone(), index: c.index.clone(),
	}
}

// Add puts a definition into a catalogue that nobody else reads yet.
func (c *Catalog) Add(doc any) {
	switch doc := doc.(type) {
	case *Table:
		c.Tables.set(doc.Name, doc)
		c.file(TablePrefix, doc.Name, doc.Number, doc)
	case *ViewDef:
		c.Views.set(doc.Name, doc)
		c.file(ViewPrefix, doc.Name, doc.Number, doc)
	case *Sequence:
		c.Sequences.set(doc.Name, doc)
		c.file(SequencePrefix, doc.Name, doc.Number, doc)
	case *Schema:
		c.Schemas.set(doc.Name, doc)
		c.file(SchemaPrefix, doc.Name, doc.Number, doc)
	case *Enum:
		c.Enums.set(doc.Name, doc)
		c.file(EnumPrefix, doc.Name, doc.Number, doc)
	case *Domain:
		c.Domains.set(doc.Name, doc)
		c.file(DomainPrefix, doc.Name, doc.Number, doc)
	case *Extension:
		c.Extensions.set(doc.Name, doc)
		c.file(ExtensionPrefix, doc.Name, doc.Number, doc)
	}
}

// Remove takes a definition out of a catalogue that nobody else reads yet.
func (c *Catalog) Remove(prefix, name string) {
	c.unfile(string(DocKey(prefix, name)))
	switch prefix {
	case TablePrefix:
		c.Tables.delete(name)
	case ViewPrefix:
		c.Views.delete(name)
	case SequencePrefix:
		c.Sequences.delete(name)
	case SchemaPrefix:
		c.Schemas.delete(name)
	case EnumPrefix:
		c.Enums.delete(name)
	case DomainPrefix:
		c.Domains.delete(name)
	case ExtensionPrefix:
		c.Extensions.delete(name)
	}
}

// Identity is the number that the table was created with. It stays when the table gets a new Number.
func (t *Table) Identity() int64 {
	if len(t.Earlier) > 0 {
		return t.Earlier[0]
	}
	return t.Number
}

// SetType gives a column a type. An enum is stored as text, so that a reader of rows needs no other definition.
func (c *Column) SetType(t types.Type, domain string) {
	c.Typ, c.Domain = t, domain
	c.Type, c.Enum = StoredType(t)
}

// StoredType returns the members "type" and "enum" of a definition.
func StoredType(t types.Type) (name, enum string) {
	if t.Kind != types.Enum {
		return t.Declared(), ""
	}
	return types.Type{Kind: types.Text, Array: t.Array}.String(), Join(t.Def.Schema, t.Def.Name)
}
