package immudb

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The kinds of entries in immudb's SQL space, by how their keys begin.
const (
	kindRow    = "R."
	kindTable  = "CTL.TABLE."
	kindColumn = "CTL.COLUMN."
	kindIndex  = "CTL.INDEX."
	kindCheck  = "CTL.CHECK."
	kindOther  = "CTL." // a view or a sequence
	kindMapped = "M."   // an entry of a secondary index; older versions of immudb write "E." and "N."
)

// sqlKey is the key of an entry in the space of SQL or of documents.
type sqlKey struct {
	kind  string // empty if it is unknown
	table uint32
	id    uint32 // of the column or the index
	rest  []byte // the type of a column, or the primary key of a row
}

func parseSQLKey(key []byte) sqlKey {
	for _, kind := range []string{kindRow, kindTable, kindColumn, kindIndex, kindCheck} {
		rest, found := bytes.CutPrefix(key[1:], []byte(kind))
		if !found {
			continue
		}
		f := fields{rest: rest}
		database := f.id()
		k := sqlKey{kind: kind, table: f.id()}
		if kind != kindTable && kind != kindCheck {
			k.id = f.id()
		}
		if k.rest = f.rest; f.failed || database != 1 || kind == kindRow && k.id != 0 {
			return sqlKey{}
		}
		return k
	}
	for prefix, kind := range map[string]string{kindOther: kindOther, kindMapped: kindMapped, "E.": kindMapped, "N.": kindMapped} {
		if bytes.HasPrefix(key[1:], []byte(prefix)) {
			return sqlKey{kind: kind}
		}
	}
	return sqlKey{}
}

// catalog has the source's tables as of some transaction, by their numbers in immudb.
type catalog struct {
	Version int               `json:"version"`
	Schema  string            `json:"schema"` // in the vault
	Tables  map[uint32]*table `json:"tables"`
}

type table struct {
	Name    string            `json:"name"`
	Columns map[uint32]column `json:"columns"`
	Key     []uint32          `json:"key"` // the columns of the primary key
}

type column struct {
	Name  string `json:"name"`
	Type  string `json:"type"`  // immudb's
	Width uint64 `json:"width"` // the bytes that a value takes in a primary key
}

func (c *catalog) clone() *catalog {
	copied := &catalog{c.Version, c.Schema, map[uint32]*table{}}
	for id, t := range c.Tables {
		copied.Tables[id] = &table{t.Name, maps.Clone(t.Columns), t.Key}
	}
	return copied
}

// usable reports whether enough is known about a table to create it in the vault. The table may be nil.
func (t *table) usable() bool {
	unknown := func(id uint32) bool { return t.Columns[id].Name == "" }
	return t != nil && len(t.Key) > 0 && !slices.ContainsFunc(t.Key, unknown)
}

func (c *catalog) names() []string {
	names := []string{}
	for _, t := range c.Tables {
		if t.usable() {
			names = append(names, c.Schema+"."+t.Name)
		}
	}
	slices.Sort(names)
	return names
}

// describe names a definition for the report.
func (c *catalog) describe(k sqlKey, e *entry) string {
	switch k.kind {
	case "", kindMapped:
		return keyText(e.Key[1:])
	case kindOther:
		kind, _, _ := strings.Cut(string(e.Key[1+len(kindOther):]), ".")
		return fmt.Sprintf("a %.20s", keyText([]byte(strings.ToLower(kind))))
	}
	name := fmt.Sprint("number ", k.table)
	if t := c.Tables[k.table]; t != nil {
		name = t.Name
	}
	part := map[string]string{kindRow: "a row of ", kindColumn: "a column of ", kindIndex: "an index of ", kindCheck: "a check of "}
	return part[k.kind] + "table " + name
}

// apply changes the catalog by an entry that is not a row. It returns no outcome if the entry's value is needed but
// missing. What has lost its name in that way gets one from its number, so that its rows can still arrive.
func (c *catalog) apply(k sqlKey, e *entry) Outcome {
	switch {
	case k.kind == "":
		return Unsupported
	case k.kind == kindMapped:
		return IndexEntry
	case k.kind == kindOther, k.kind == kindCheck, k.kind == kindIndex && k.id != 0:
		return NotRecreated
	case e.Metadata.Deleted:
		if t := c.Tables[k.table]; k.kind == kindTable {
			delete(c.Tables, k.table)
		} else if k.kind == kindColumn && t != nil {
			delete(t.Columns, k.id)
		}
		return Definition
	}
	t := c.Tables[k.table]
	if t == nil {
		t = &table{Name: fmt.Sprint("immudb_table_", k.table), Columns: map[uint32]column{}}
		c.Tables[k.table] = t
	}
	intact := true
	switch k.kind {
	case kindTable:
		t.Name = cmp.Or(string(e.Value), t.Name)
	case kindColumn:
		intact = t.defineColumn(k, e.Value)
	case kindIndex:
		intact = t.defineKey(e.Value)
	}
	if !e.loaded() {
		return ""
	}
	if !intact {
		return Unsupported
	}
	return Definition
}

func (t *table) defineColumn(k sqlKey, value []byte) (intact bool) {
	const hasDefault = 4 // the name then has a length, and the default follows it
	f := fields{rest: value}
	flags, width := f.number(1), f.number(4)
	name := f.rest
	if flags&hasDefault != 0 {
		name = f.sized(2)
	}
	old, known := t.Columns[k.id]
	if !known {
		old = column{Name: fmt.Sprint("immudb_column_", k.id), Type: string(k.rest)}
	}
	if t.Columns[k.id] = old; f.failed || len(name) == 0 {
		return false
	}
	t.Columns[k.id] = column{string(name), old.Type, width}
	return old.Type == string(k.rest)
}

func (t *table) defineKey(value []byte) (intact bool) {
	f := fields{rest: value}
	f.take(1) // whether it is unique
	var key []uint32
	for !f.failed && len(f.rest) > 0 {
		key = append(key, f.id())
		f.take(1) // the direction
	}
	if !f.failed {
		t.Key = key
	}
	return !f.failed
}
