package tables

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/refs"
)

// The catalogue's index finds definitions by something other than their names, so that a statement about one table
// does not pass all others. The key of an entry is a label, the definition's name and its key prefix.

// The kinds of labels.
const (
	byNumber  = "n" // any definition; a table also by its identity
	byIndex   = "i" // a table, by the local name of each index
	byParent  = "p" // a table, by the name of each table that its foreign keys refer to
	byOwner   = "o" // a sequence, by the identity of its table
	byMention = "m" // a table or view, by the stem of each name that it uses
	byLink    = "l" // any definition, by the key of its schema and of each type that it stores
	byName    = "a" // any definition, by each name that pg_catalog may show for it, its history, indexes and constraints
	byOption  = "t" // a table that is append-only or has ON COMMIT
)

func label(kind, value string) string { return kind + value + "\x00" }

func numberLabel(kind string, n int64) string { return label(kind, strconv.FormatInt(n, 10)) }

// mentionLabel is the same for all ways to name an object: with or without its schema, or as a history or a difference.
func mentionLabel(name string) string {
	stem, _, _ := strings.Cut(name[strings.LastIndexByte(name, '.')+1:], "_history")
	stem, _, _ = strings.Cut(stem, "_diff")
	return label(byMention, stem)
}

// filed is a definition with its labels.
type filed struct {
	doc          any
	prefix, name string
	number       int64
	labels       []string
}

func (f *filed) key() string { return string(DocKey(f.prefix, f.name)) }

func (f *filed) entry(label string) string { return label + f.name + "\x00" + f.prefix }

// file enters a definition into the index, in place of one with the same key.
func (c *Catalog) file(prefix, name string, number int64, doc any) {
	f := &filed{doc, prefix, name, number, []string{numberLabel(byNumber, number)}}
	f.named(name)
	if schema, local, dotted := strings.Cut(name, "."); dotted {
		f.links(SchemaPrefix, schema)
		f.named(local)
	}
	switch doc := doc.(type) {
	case *Table:
		f.labelTable(doc)
	case *ViewDef:
		f.mentionsIn(refs.Query, doc.Query)
	case *Sequence:
		f.labels = append(f.labels, numberLabel(byOwner, doc.Table))
	case *Domain:
		f.links(EnumPrefix, doc.Enum)
		for _, k := range doc.Checks {
			f.named(k.Name)
		}
	}
	key := f.key()
	c.unfile(key)
	c.byKey.set(key, f)
	for _, label := range f.labels {
		c.index.set(f.entry(label), f)
	}
}

func (c *Catalog) unfile(key string) {
	if f := c.byKey.Get(key); f != nil {
		c.byKey.delete(key)
		for _, label := range f.labels {
			c.index.delete(f.entry(label))
		}
	}
}

func (f *filed) labelTable(t *Table) {
	f.labels = append(f.labels, numberLabel(byNumber, t.Identity()), label(byIndex, t.PrimaryName))
	if t.AppendOnly {
		f.labels = append(f.labels, label(byOption, "append only"))
	}
	if t.OnCommit != "" {
		f.labels = append(f.labels, label(byOption, "on commit"))
	}
	f.named(t.Name + "_history")
	f.named(t.PrimaryName)
	for _, k := range t.Checks {
		f.named(k.Name)
	}
	for _, k := range t.Foreign {
		f.labels = append(f.labels, label(byParent, k.Table))
		f.named(k.Name)
	}
	for _, x := range t.Indexes {
		f.labels = append(f.labels, label(byIndex, x.Name))
		f.named(x.Name)
	}
	for _, c := range t.Columns {
		f.mentions(c.Enum)
		f.mentions(c.Domain)
		f.links(EnumPrefix, c.Enum)
		f.links(DomainPrefix, c.Domain)
	}
	for _, text := range t.Clone().Expressions() {
		f.mentionsIn(refs.Expression, *text)
	}
}

func (f *filed) named(name string) {
	if name != "" {
		f.labels = append(f.labels, label(byName, name))
	}
}

func (f *filed) links(prefix, name string) {
	if name != "" {
		f.labels = append(f.labels, label(byLink, string(DocKey(prefix, name))))
	}
}

func (f *filed) mentions(name string) {
	if name != "" {
		f.labels = append(f.labels, mentionLabel(name))
	}
}

func (f *filed) mentionsIn(form refs.Form, text string) {
	if text != "" {
		for _, r := range refs.Find(text, form) {
			f.mentions(r.Name)
		}
	}
}

// find returns the definitions of one type whose entries begin with a prefix, in the order of their names.
func find[T any](c *Catalog, prefix string) (list []T) {
	for _, f := range c.index.prefixed(prefix) {
		if doc, is := f.doc.(T); is {
			list = append(list, doc)
		}
	}
	return list
}

func findFirst[T any](c *Catalog, prefix string) (none T) {
	for _, f := range c.index.prefixed(prefix) {
		if doc, is := f.doc.(T); is {
			return doc
		}
	}
	return none
}

// Numbered returns the definition of type T that has a number, or nil. A table is also found by its identity.
func Numbered[T any](c *Catalog, n int64) T { return findFirst[T](c, numberLabel(byNumber, n)) }

// Mentioning returns the tables or views whose column types or stored text may name an object, and perhaps some others.
func Mentioning[T *Table | *ViewDef](c *Catalog, name string) []T {
	return find[T](c, mentionLabel(name))
}

// TableAt returns the table whose definition has a key, or nil.
func (c *Catalog) TableAt(key string) (t *Table) {
	if f := c.byKey.Get(key); f != nil {
		t, _ = f.doc.(*Table)
	}
	return t
}

// WithIndex returns the tables that have an index with a catalogue name, even a hidden one.
func (c *Catalog) WithIndex(name string) []*Table {
	schema, local := c.Split(name)
	return slices.DeleteFunc(find[*Table](c, label(byIndex, local)+Join(schema, "")), func(t *Table) bool {
		return !t.HasIndex(local) || c.SchemaOf(t.Name) != schema
	})
}

// Referring returns the tables that have a foreign key to the table with a name.
func (c *Catalog) Referring(name string) []*Table { return find[*Table](c, label(byParent, name)) }

// IsReferred reports whether any table has a foreign key to the table with a name.
func (c *Catalog) IsReferred(name string) bool {
	return findFirst[*Table](c, label(byParent, name)) != nil
}

// NamedBetween returns the definitions that have a local name from one text to another, both included, and perhaps some
// others. The names of a definition's history, indexes and constraints count too, so it may be listed several times.
func (c *Catalog) NamedBetween(from, to string) (docs []any) {
	for _, f := range c.index.between(byName+from, byName+to+"\x01", false) {
		docs = append(docs, f.doc)
	}
	return docs
}

// SequencesOf returns the sequences that belong to the columns of a table.
func (c *Catalog) SequencesOf(t *Table) []*Sequence {
	return find[*Sequence](c, numberLabel(byOwner, t.Identity()))
}

// WithOnCommit returns the tables that have an ON COMMIT clause.
func (c *Catalog) WithOnCommit() []*Table { return find[*Table](c, label(byOption, "on commit")) }

// HasAppendOnly reports whether a table is append-only, other than the one with an identity.
func (c *Catalog) HasAppendOnly(except int64) bool {
	for _, f := range c.index.prefixed(label(byOption, "append only")) {
		if f.doc.(*Table).Identity() != except {
			return true
		}
	}
	return false
}

// linkedTo returns the keys of the definitions that must be linked again when the one at a key changes.
func (c *Catalog) linkedTo(key string) (keys []string) {
	for _, f := range c.index.prefixed(label(byLink, key)) {
		keys = append(keys, f.key())
	}
	return keys
}

// HasNamesUnder reports whether a catalogue name begins with the name of a schema, which need not exist, and a dot.
func (c *Catalog) HasNamesUnder(schema string) bool {
	return len(c.linkedTo(string(DocKey(SchemaPrefix, schema)))) > 0
}

// taken reports whether a definition has a number, or a name in a namespace.
func (c *Catalog) taken(namespace, name string, number int64) bool {
	for _, f := range c.index.prefixed(numberLabel(byNumber, number)) {
		if f.number == number {
			return true
		}
	}
	for prefix, other := range namespaces {
		if other == namespace && c.byKey.Get(string(DocKey(prefix, name))) != nil {
			return true
		}
	}
	return false
}
