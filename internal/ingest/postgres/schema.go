package postgres

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"graven/internal/ingest"
	"graven/internal/sql/types"
)

func sameSet(a, b []string) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(name string) bool { return !slices.Contains(b, name) })
}

// create plans a new table. name is that of the source table, for messages.
func (p *plan) create(t *table, name string) {
	p.vacate(t)
	var parts []string
	for i := range t.Columns {
		c := &t.Columns[i]
		c.AsText = c.AsText || t.needsText(*c)
		parts = append(parts, ingest.Quote(c.Name)+" "+c.declared())
	}
	if len(t.Key) > 0 {
		parts = append(parts, t.newKey())
	}
	p.add("CREATE TABLE " + t.sqlName() + " (" + strings.Join(parts, ", ") + ")")
	p.save(t)
	if generated := t.catalog.Generated; len(generated) > 0 {
		p.notef("the ledger leaves out the generated columns %s of table %s, because the publication does not have them", quoteAll(generated), name)
	}
}

// newKey names the table's key, and returns the constraint.
func (t *table) newKey() string {
	t.KeyName = "graven_key_" + randomSuffix()
	return "CONSTRAINT " + t.KeyName + " PRIMARY KEY (" + quoteAll(t.Key) + ")"
}

// vacate makes a name free for a table. A table that had it before was dropped or renamed in the source.
func (p *plan) vacate(t *table) {
	if t.Schema != "public" {
		p.add("CREATE SCHEMA IF NOT EXISTS " + ingest.Quote(t.Schema))
	}
	for _, other := range p.tables {
		if other.OID != t.OID && other.sameName(t) {
			p.notef("another source table is now named %s; the ledger keeps the earlier one as %s", t, p.setAside(other))
			return
		}
	}
}

func withSuffix[T int | uint32](name string, n T) string {
	return fmt.Sprintf("%s_%d", strings.ToValidUTF8(name[:min(len(name), 50)], ""), n)
}

// setAside renames a table to a name that no other has.
func (p *plan) setAside(t *table) *table {
	aside := t.clone()
	aside.Name = withSuffix(t.Name, t.OID)
	if aside.Name != t.Name {
		p.add("ALTER TABLE " + t.sqlName() + " RENAME TO " + ingest.Quote(aside.Name))
	}
	p.save(aside)
	return aside
}

// rename plans that a table gets the name of another, and returns it with that name.
func (p *plan) rename(t, like *table) *table {
	if t.sameName(like) {
		return t
	}
	p.vacate(like)
	if t.Schema != like.Schema {
		t = p.setAside(t).clone() // its name may be taken in the other schema
		p.add("ALTER TABLE " + t.sqlName() + " SET SCHEMA " + ingest.Quote(like.Schema))
		t.Schema = like.Schema
	}
	p.add("ALTER TABLE " + t.sqlName() + " RENAME TO " + ingest.Quote(like.Name))
	t = t.clone()
	t.Name = like.Name
	p.save(t)
	return t
}

// alter plans that a table gets the name and the columns of source. Its key must allow that; see [table.losesKey]. now is
// the table in the catalog, or nil. It is source itself if that is from a snapshot at the ledger's position.
func (p *plan) alter(old, source, now *table) {
	before := len(p.statements)
	old = p.rename(p.suspect(old, now), source)
	t := old.clone()
	t.Left, t.Key, t.Columns = false, old.keyIn(source), slices.Clone(source.Columns)
	from, guessed := matchColumns(old, source)
	p.alterColumns(old, now, t, from)
	if now == source {
		t.File, t.LastNumber, t.Attributes, t.Shape, t.emptied = now.File, now.LastNumber, now.Attributes, now.Shape, false
		for i, c := range now.Columns {
			t.Columns[i].Version = c.Version
		}
	}
	if len(p.statements) > before {
		p.notef("table %s has a new definition", t)
	}
	if now == source || old.Left || !slices.Equal(t.Columns, old.Columns) {
		p.save(t)
		if !t.Stale && (guessed || len(t.sureColumns()) < len(t.Columns)) {
			p.doubt(t, gapDefinition, unpublishedDetail, t)
		}
	}
}

// matchColumns returns for each column of source its place in old, or -1. Without their numbers, a renamed column cannot be
// told from one that replaces another, and the result is then a guess.
func matchColumns(old, source *table) (from []int, guessed bool) {
	for _, c := range source.Columns {
		from = append(from, slices.IndexFunc(old.Columns, func(o column) bool {
			if o.Number != 0 && c.Number != 0 {
				return o.Number == c.Number
			}
			return o.Name == c.Name
		}))
	}
	for i, c := range source.Columns {
		if from[i] < 0 && c.Number == 0 && i < len(old.Columns) && !slices.Contains(from, i) && old.Columns[i].SourceType == c.SourceType {
			from[i], guessed = i, true
		}
	}
	return from, guessed
}

// alterColumns plans that the columns of old become those of t. It marks those that may then lack the source's values.
func (p *plan) alterColumns(old, now, t *table, from []int) {
	alter, dropped := "ALTER TABLE "+t.sqlName(), false
	rewritten := now == nil || now.File != old.File || now.catalog.Partitioned && now.Shape != old.Shape
	for i, c := range old.Columns {
		if to := slices.Index(from, i); to < 0 {
			p.add(alter + " DROP COLUMN " + ingest.Quote(c.Name))
			dropped = true
		} else if t.Columns[to].Name != c.Name { // in two steps, since columns may have swapped their names
			p.add(fmt.Sprintf("%s RENAME COLUMN %s TO graven_renamed_%d", alter, ingest.Quote(c.Name), to))
		}
	}
	for i := range t.Columns {
		c := &t.Columns[i]
		name := ingest.Quote(c.Name)
		if from[i] < 0 {
			// The catalog has the value of earlier rows, unless the table was rewritten or the column was only hidden so far.
			var missing *string
			is := now.numbered(c.Number)
			known := is.SourceType == c.SourceType && is.SourceModifier == c.SourceModifier && c.Number > t.LastNumber
			if known {
				missing = c.convert(now.catalog.Missing[is.Name])
			}
			c.Unsure = !known || rewritten || dropped || c.Number != t.LastNumber+1
			t.LastNumber, c.Version, c.AsText = max(t.LastNumber, c.Number), is.Version, !holds(c.sqlType(), missing)
			p.add(alter + " ADD COLUMN " + name + " " + c.declared() + " DEFAULT " + ingest.Literal(missing))
			p.add(alter + " ALTER COLUMN " + name + " DROP DEFAULT")
			continue
		}
		was := old.Columns[from[i]]
		if was.Name != c.Name {
			p.add(fmt.Sprintf("%s RENAME COLUMN graven_renamed_%d TO %s", alter, i, name))
		}
		if c.succeed(was, rewritten); now != nil && old.Shape != "" {
			altered := now.Attributes != old.Attributes && now.numbered(c.Number).Version != was.Version
			_, native := nativeType(c.SourceType, c.SourceModifier)
			c.Unsure = c.Unsure || rewritten && altered || now.Shape != old.Shape && !native && c.Type.sql().Kind == types.Text
		}
		if c.declared() != was.declared() {
			p.retype(t, *c)
		}
	}
}

// succeed decides how the ledger stores a column of the source that it has as was so far.
func (c *column) succeed(was column, rewritten bool) {
	was.Name, was.Number = c.Name, cmp.Or(c.Number, was.Number)
	if was.SourceType == c.SourceType && was.SourceModifier == c.SourceModifier && (c.Enum == was.Enum || c.Enum == "" || was.Enum == "") {
		*c = was
		return
	}
	// The stream does not show the USING clause, so the old values stay as they are until the repair.
	lossless := was.declared() == c.declared() || c.Enum == "" && widens(was.sqlType(), c.sqlType())
	c.Number, c.Version, c.WasKey, c.Unsure = was.Number, was.Version, was.WasKey, was.Unsure || rewritten || !lossless
	if !lossless {
		c.Interim = interimType(was.sqlType(), c.sqlType())
		c.AsText = c.Interim.OID == 0
	}
}

// retype plans that a column gets the type that c says. With through, the values are cast to that type first.
func (p *plan) retype(t *table, c column, through ...string) {
	name, to := ingest.Quote(c.Name), c.declared()
	p.add("ALTER TABLE " + t.sqlName() + " ALTER COLUMN " + name + " TYPE " + to + " USING " + strings.Join(slices.Concat([]string{name}, through, []string{to}), "::"))
}

// accommodate turns each column into text whose type does not hold its value in a row, and returns the table after that.
func (p *plan) accommodate(t *table, row []*string, source *table) *table {
	for i, value := range row {
		if c := t.Columns[i]; !holds(c.sqlType(), value) {
			t = t.clone()
			t.Columns[i].AsText = true
			p.retype(t, t.Columns[i])
			p.save(t)
			p.notef("column %q of table %s is now text, because it has a value that Graven's type %s cannot hold; queries that compare it are refused until --retype converts it back", c.Name, source, c.sqlType())
		}
	}
	return t
}
