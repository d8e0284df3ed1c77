package postgres

// A key is dropped or added in a record that changes no value. The history matches rows by their values across such a
// record, so any other change in it would appear as a delete and an insert.

import (
	"context"
	"errors"
	"slices"

	"graven/internal/format/record"
	"graven/internal/ingest"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// hidesKey reports whether the stream says nothing about a table's key.
func hidesKey(r *relation) bool { return r.ReplicaIdentity == 'f' || r.ReplicaIdentity == 'n' }

// identityOf returns the columns by which the stream identifies rows, or nil if it sends whole rows or none.
func identityOf(r *relation) (names []string) {
	for _, c := range r.Columns {
		if c.Flags&1 != 0 && !hidesKey(r) {
			names = append(names, c.Name)
		}
	}
	return names
}

// keyIn returns the table's key in the names of another definition, or nil if that lacks one of its columns.
func (t *table) keyIn(other *table) (key []string) {
	from, _ := matchColumns(t, other)
	for _, name := range t.Key {
		i := slices.Index(from, t.column(name))
		if i < 0 {
			return nil
		}
		key = append(key, other.Columns[i].Name)
	}
	return key
}

// losesKey reports whether the key must be dropped before the table can become like the source's.
func (t *table) losesKey(source *table, ordered bool) bool {
	key := t.keyIn(source)
	for i, name := range key {
		was, is := t.Columns[t.column(t.Key[i])].Type.sql(), source.Columns[source.column(name)].Type.sql()
		if was != is && (!widens(was, is) || is.Kind == types.Numeric) { // the stored keys change
			return true
		}
	}
	return len(t.Key) > 0 && (key == nil || !sameSet(key, source.Key) || ordered && !slices.Equal(key, source.Key))
}

// dropKey returns the table without its key.
func (p *plan) dropKey(t *table) *table {
	t = t.clone()
	alter := "ALTER TABLE " + t.sqlName()
	p.add(alter + " DROP CONSTRAINT " + t.KeyName)
	for i, c := range t.Columns {
		if t.Columns[i].WasKey = slices.Contains(t.Key, c.Name); t.Columns[i].WasKey {
			// The subject column of an encrypted table stays NOT NULL.
			p.add("DO " + ingest.Literal(new("BEGIN "+alter+" ALTER COLUMN "+ingest.Quote(c.Name)+" DROP NOT NULL; EXCEPTION WHEN dependent_objects_still_exist THEN NULL; END")))
		}
	}
	t.Key, t.KeyName = nil, ""
	p.save(t)
	p.notef("table %s has a new definition", t)
	return t
}

// canGetKey reports whether a table without a key can get one before it is repaired.
func (t *table) canGetKey(key []string) bool {
	return len(t.Key) == 0 && len(key) > 0 && !t.Incomplete && !t.unsure(key)
}

// addKey gives a table the key of the source's. If its rows do not allow that, it stays without one, and is doubted.
func (in *ingester) addKey(ctx context.Context, source *table) error {
	p := in.state.plan(stepDefinition)
	t := p.tables[source.OID].clone()
	t.Key = source.Key
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.AsText && t.needsText(*c) {
			c.AsText = true
			p.retype(t, *c)
		}
	}
	p.add("ALTER TABLE " + t.sqlName() + " ADD " + t.newKey())
	p.save(t)
	p.notef("table %s has a new definition", t)
	err := in.commit(ctx, p)
	if code := sqlstate.Of(err); code != sqlstate.UniqueViolation && code != sqlstate.NotNullViolation && (code != sqlstate.LimitExceeded || ingest.TooLarge(err)) {
		return err
	}
	p = in.state.plan(stepState)
	p.doubt(p.tables[t.OID], gapDefinition, "the rows of table %s do not fit its new key", t)
	return in.commitChanges(ctx, p)
}

// dropBrokenKey plans to drop a key that the stream does not show, if an event has failed on it.
func (p *plan) dropBrokenKey(e *event, failure error) {
	code := sqlstate.Of(failure)
	for _, c := range e.changes {
		t := p.tables[c.relation.RelationID]
		if hidesKey(c.relation) && len(t.Key) > 0 && c.row != nil &&
			(code == sqlstate.UniqueViolation && violates(failure, t.KeyName) || code == sqlstate.NotNullViolation && slices.Contains(t.keyOf(c.row), nil)) {
			p.doubt(p.dropKey(t), gapDefinition, "a change of table %s does not fit its earlier key", t)
			return
		}
	}
}

// violates reports whether a unique violation is of the named constraint.
func violates(failure error, constraint string) bool {
	e, is := errors.AsType[*sqlstate.Error](failure)
	return is && e.Constraint == constraint
}

// oversized reports whether the key of a row is too long for the ledger.
func (t *table) oversized(row []*string) bool {
	const (
		prefix = 12  // bytes for the number of the table
		short  = 100 // bytes of text that fit however they are encoded
	)
	if len(t.Key) == 0 || row == nil || textBytes(t.keyOf(row)) <= short {
		return false
	}
	var key []byte
	for _, name := range t.Key {
		if i := t.column(name); row[i] != nil {
			value, _ := types.Parse(t.Columns[i].sqlType(), *row[i])     // the type holds it
			key, _ = types.AppendKey(key, t.Columns[i].sqlType(), value) // and can be in a key
		}
	}
	return prefix+len(key) > record.MaxKey
}

// withoutOversized records a gap for a change of a row with an oversized key, and returns what is left of the change.
func (p *plan) withoutOversized(c *change) *change {
	t := p.tables[c.relation.RelationID]
	before, after := t.oversized(c.old), t.oversized(c.row)
	if !before && !after {
		return c
	}
	t = t.clone()
	t.Incomplete, t.repaired = true, after && (t.repaired || !t.Incomplete) // a repair finds out whether that was the last one
	p.save(t)
	p.openGap(t, gapKey, keyDetail, t)
	rest := *c
	switch {
	case !before && c.old != nil:
		rest.kind, rest.row = deleted, nil
	case !after && c.row != nil:
		rest.kind, rest.old = inserted, nil
	default:
		return nil
	}
	return &rest
}
