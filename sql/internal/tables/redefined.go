package tables

import (
	"strings"

	"graven/sql/types"
)

// Definitions remembers which definitions a transaction had written before a statement. Without it, a transaction that
// creates many tables would parse all of them after each.
type Definitions struct {
	catalog *Catalog
	written map[string]*Write
}

// Definitions returns those of a reader, whose catalogue is c. c may be nil.
func (r *Reader) Definitions(c *Catalog) Definitions {
	if c == nil {
		return Definitions{}
	}
	d := Definitions{c, make(map[string]*Write, min(len(r.Writes), len(c.Tables)))}
	for key, w := range r.Writes {
		if strings.HasPrefix(key, "/") {
			d.written[key] = w
		}
	}
	return d
}

// Update returns what [ReadCatalog] would after the statement, if that has changed only permanent tables, and c is still
// the catalogue from before it. Otherwise it returns nil.
func (d Definitions) Update(c *Catalog, r *Reader) *Catalog {
	if c == nil || c != d.catalog {
		return nil
	}
	next, changed, seen := c.Clone(), &Catalog{Counters: c.Counters, Tables: map[string]*Table{}}, 0
	for key, w := range r.Writes {
		was := d.written[key]
		if was != nil {
			seen++
		}
		switch {
		case was == w || !strings.HasPrefix(key, "/"):
		case key != CatalogKey && !strings.HasPrefix(key, TablePrefix):
			return nil
		case w.Deleted:
			name := strings.Trim(key[len(TablePrefix):], `"' `)
			if string(DocKey(TablePrefix, name)) != key {
				return nil
			}
			delete(next.Tables, name)
		case changed.read(key, w.Text, 0, map[any]bool{}) != nil:
			return nil
		}
	}
	for name, t := range changed.Tables {
		if next.Tables[name] = t; t.Temporary() {
			return nil
		}
		for i := range t.Columns {
			if column := &t.Columns[i]; c.Enums[column.Enum] != nil {
				column.Typ.Kind, column.Typ.Def = types.Enum, c.Enums[column.Enum].Typ.Def
			}
		}
	}
	if next.Counters = changed.Counters; seen < len(d.written) {
		return nil
	}
	return next
}
