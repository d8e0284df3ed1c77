package immudb

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven/internal/ingest"
	"graven/internal/util/slicex"
)

func (c *catalog) qualified(name string) string {
	return ingest.Quote(c.Schema) + "." + ingest.Quote(name)
}

func (t *table) columnIDs() []uint32 { return slices.Sorted(maps.Keys(t.Columns)) }

// list returns the quoted names of some columns, with commas.
func (t *table) list(ids []uint32) string {
	names := slicex.Map(ids, func(id uint32) string { return ingest.Quote(t.Columns[id].Name) })
	return strings.Join(names, ", ")
}

// ddl collects statements without parameters.
type ddl ingest.Transaction

func (d *ddl) add(format string, args ...any) {
	*d = append(*d, ingest.Statement{SQL: fmt.Sprintf(format, args...)})
}

// temporaryName is what a renamed table or column is called in between, because names may be swapped.
func temporaryName(id uint32) string { return fmt.Sprint("graven renaming ", id) }

// changesFrom returns the statements that turn the tables of old into those of c.
func (c *catalog) changesFrom(old *catalog) ingest.Transaction {
	var d ddl
	for _, id := range slices.Sorted(maps.Keys(old.Tables)) {
		switch was, is := old.Tables[id], c.Tables[id]; {
		case !was.usable():
		case !is.usable():
			d.add("DROP TABLE %s", c.qualified(was.Name))
		case was.Name != is.Name:
			d.add("ALTER TABLE %s RENAME TO %s", c.qualified(was.Name), ingest.Quote(temporaryName(id)))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.Tables)) {
		was, is := old.Tables[id], c.Tables[id]
		switch {
		case !is.usable():
		case !was.usable():
			d.create(c, is)
		default:
			if was.Name != is.Name {
				d.add("ALTER TABLE %s RENAME TO %s", c.qualified(temporaryName(id)), ingest.Quote(is.Name))
			}
			d.alter(c.qualified(is.Name), was, is)
		}
	}
	return ingest.Transaction(d)
}

func (d *ddl) create(c *catalog, t *table) {
	if c.Schema != defaultSchema {
		d.add("CREATE SCHEMA IF NOT EXISTS %s", ingest.Quote(c.Schema))
	}
	var columns strings.Builder
	for _, id := range t.columnIDs() {
		fmt.Fprintf(&columns, "%s %s, ", ingest.Quote(t.Columns[id].Name), t.Columns[id].vaultType())
	}
	d.add("CREATE TABLE %s (%sPRIMARY KEY (%s))", c.qualified(t.Name), &columns, t.list(t.Key))
}

func (d *ddl) alter(name string, was, is *table) {
	for _, id := range was.columnIDs() {
		old := was.Columns[id].Name
		if now, kept := is.Columns[id]; !kept {
			d.add("ALTER TABLE %s DROP COLUMN %s", name, ingest.Quote(old))
		} else if now.Name != old {
			d.add("ALTER TABLE %s RENAME COLUMN %s TO %s", name, ingest.Quote(old), ingest.Quote(temporaryName(id)))
		}
	}
	for _, id := range is.columnIDs() {
		now := is.Columns[id]
		if old, existed := was.Columns[id]; !existed {
			d.add("ALTER TABLE %s ADD COLUMN %s %s", name, ingest.Quote(now.Name), now.vaultType())
		} else if now.Name != old.Name {
			d.add("ALTER TABLE %s RENAME COLUMN %s TO %s", name, ingest.Quote(temporaryName(id)), ingest.Quote(now.Name))
		}
	}
}
