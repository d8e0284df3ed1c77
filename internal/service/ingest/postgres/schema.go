package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"graven/internal/service/ingest"
)

// describe returns the ledger's table for a change in the stream, after it has planned what the change's description of the
// table requires.
func (p *plan) describe(ctx context.Context, src *source, c *change) (*table, error) {
	r := c.relation
	old := p.tables[r.RelationID]
	if old != nil && old.relation == r {
		return old, nil
	}
	next := &table{OID: r.RelationID, Schema: r.Namespace, Name: r.RelationName}
	for _, c := range r.Columns {
		next.Columns = append(next.Columns, column{Name: c.Name, SourceType: c.DataType, SourceModifier: c.TypeModifier})
		if c.Flags&1 != 0 && r.ReplicaIdentity != 'f' {
			next.Key = append(next.Key, c.Name)
		}
	}
	if err := src.chooseTypes(ctx, next); err != nil {
		return nil, err
	}
	// The catalog is of the present, and the stream of the past. It helps only if both show the same table.
	list, err := src.published(ctx, src.conn, next.OID)
	if err != nil {
		return nil, err
	}
	if len(list) == 1 && old != nil {
		// If a TRUNCATE explains a new file, the changes go on as they are, and the next snapshot checks the rows.
		list[0].catalog.Implicit = list[0].catalog.Implicit && !old.emptied && c.kind != truncated
		next.Stale = old.mayDiffer(list[0]) // this change may be about a row that the ledger was never sent
	}
	if len(list) == 1 && list[0].sameColumns(next) {
		now := list[0]
		next.Columns, next.File, next.catalog = now.Columns, now.File, now.catalog
		if sameSet(now.Key, next.Key) || now.catalog.PartialKey {
			next.Key = now.Key // the stream gives neither the order nor unpublished columns
		}
		// With these identities, the stream does not name a key. A key is kept, but it is added only from a snapshot.
		if wholeRow := r.ReplicaIdentity == 'f' || r.ReplicaIdentity == 'n'; wholeRow && (old == nil || sameSet(now.Key, old.Key)) {
			next.Key = now.Key
		}
	}
	if old == nil {
		next.Stale, next.File = true, 0
		p.create(next, next.String())
		p.notef("table %s is new in the publication; its earlier rows will be copied", next)
	} else {
		p.alter(old, next, false)
	}
	t := p.tables[next.OID].clone()
	t.relation, t.catalog = r, next.catalog
	p.keep(t)
	return t, nil
}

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
		parts = append(parts, ingest.Quote(c.Name)+" "+c.sqlType().Declared())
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
	for _, other := range p.sorted() {
		if other.OID != t.OID && other.sameName(t) {
			p.notef("another source table is now named %s; the ledger keeps the earlier one as %s", t, p.setAside(other))
		}
	}
}

// setAside renames a table to a name that no other has.
func (p *plan) setAside(t *table) *table {
	aside := t.clone()
	aside.Name = fmt.Sprintf("%s_%d", strings.ToValidUTF8(t.Name[:min(len(t.Name), 50)], ""), t.OID)
	if aside.relation = nil; aside.Name != t.Name {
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

// alter plans that a table becomes like the source's. exact says that source is from a snapshot at the ledger's position.
func (p *plan) alter(old, source *table, exact bool) {
	before := len(p.statements)
	t := p.rename(old, source).clone()
	t.Left, t.Stale = false, old.Stale || old.Left || source.Stale || exact && old.mayDiffer(source)
	t.Columns = slices.Clone(source.Columns)
	from, guessed := matchColumns(old, source)
	var key []string // the old key in the new names
	for _, name := range old.Key {
		if i := slices.Index(from, old.column(name)); i >= 0 {
			key = append(key, source.Columns[i].Name)
		}
	}
	rekey := len(key) != len(old.Key) || !sameSet(key, source.Key) || exact && !slices.Equal(key, source.Key)
	alter := "ALTER TABLE " + t.sqlName()
	if t.Key = key; rekey && len(old.Key) > 0 {
		p.add(alter + " DROP CONSTRAINT " + old.KeyName)
		for _, name := range old.Key {
			// The subject column of an encrypted table stays NOT NULL.
			p.add("DO " + ingest.Literal(new("BEGIN "+alter+" ALTER COLUMN "+ingest.Quote(name)+" DROP NOT NULL; EXCEPTION WHEN dependent_objects_still_exist THEN NULL; END")))
		}
	}
	t.Stale = !p.alterColumns(old, source, t, from) || guessed || t.Stale
	if rekey {
		if t.Key, t.KeyName = source.Key, ""; len(t.Key) > 0 {
			if t.Stale { // the rows may lack their new key
				p.add("TRUNCATE " + t.sqlName())
			}
			for i := range t.Columns {
				if c := &t.Columns[i]; !c.AsText && t.needsText(*c) {
					c.AsText = true
					p.retype(t, *c)
				}
			}
			p.add(alter + " ADD " + t.newKey())
		}
	}
	if exact {
		t.File, t.LastNumber, t.Attributes, t.Shape = source.File, source.LastNumber, source.Attributes, source.Shape
		t.emptied = false
	}
	changed := len(p.statements) > before
	if changed {
		p.notef("table %s has a new definition", t)
	}
	if t.Stale && !old.Stale {
		p.notef("rows of table %s may have changed in a way that PostgreSQL does not publish; they will be checked against a snapshot", t)
	}
	if changed || exact || t.Stale != old.Stale || old.Left || !slices.Equal(t.Columns, old.Columns) {
		p.save(t)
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

// alterColumns plans that the columns of old become those of t. It reports whether the rows then have the source's values.
func (p *plan) alterColumns(old, source, t *table, from []int) (certain bool) {
	alter, certain, dropped := "ALTER TABLE "+t.sqlName(), true, false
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
			certain = certain && !dropped && c.Number == t.LastNumber+1 && source.File == old.File && source.File != 0
			t.LastNumber = max(t.LastNumber, c.Number)
			missing := source.catalog.Missing[c.Name]
			c.AsText = !holds(c.sqlType(), missing)
			p.add(alter + " ADD COLUMN " + name + " " + c.sqlType().Declared() + " DEFAULT " + ingest.Literal(missing))
			p.add(alter + " ALTER COLUMN " + name + " DROP DEFAULT")
			continue
		}
		was := old.Columns[from[i]]
		if was.Name != c.Name {
			p.add(fmt.Sprintf("%s RENAME COLUMN graven_renamed_%d TO %s", alter, i, name))
		}
		if c.Number == 0 {
			c.Number = was.Number
		}
		if c.AsText = was.AsText; was.SourceType == c.SourceType && was.SourceModifier == c.SourceModifier {
			c.Type = was.Type
			continue
		}
		// The stream does not show the USING clause. Text holds both the old and the new values until the repair.
		lossless := was.Type == c.Type || widens(was.Type.sql(), c.Type.sql())
		certain = certain && lossless && source.File == old.File
		if c.AsText = c.AsText || !lossless; c.sqlType() != was.sqlType() {
			p.retype(t, *c)
		}
	}
	return certain
}

// retype plans that a column gets the type that c says.
func (p *plan) retype(t *table, c column) {
	name, to := ingest.Quote(c.Name), c.sqlType().Declared()
	p.add("ALTER TABLE " + t.sqlName() + " ALTER COLUMN " + name + " TYPE " + to + " USING " + name + "::" + to)
}

// accommodate turns each column into text whose type does not hold its value in a row, and returns the table after that.
func (p *plan) accommodate(t *table, row []*string, source *table) *table {
	for i, value := range row {
		if c := t.Columns[i]; !holds(c.sqlType(), value) {
			t = t.clone()
			t.Columns[i].AsText = true
			p.retype(t, t.Columns[i])
			p.save(t)
			p.notef("column %q of table %s is now text, because it has a value that Graven's type %s cannot hold", c.Name, source, c.sqlType())
		}
	}
	return t
}
