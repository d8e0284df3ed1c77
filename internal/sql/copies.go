package sql

// Values that a statement copies out of an encrypted table are not erased with their rows, unless they keep their data
// subject. The statement marks its table, and an erasure names the marked tables.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/format/record/retention"
	"graven/internal/format/subjects"
	"graven/internal/sql/lineage"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// changesSubject reports whether two versions of a row differ in their data subject.
func changesSubject(t *tables.Table, before, now []any) bool {
	if t.Subject == 0 {
		return false
	}
	i := t.Place(t.Subject)
	typ := t.Columns[i].Typ
	return before[i] != nil && now[i] != nil && !subjects.Same(tables.SubjectText(typ, before[i]), tables.SubjectText(typ, now[i]))
}

// markCopies follows a change that has written rows. It marks their table for each encrypted table whose values may have
// lost their encryption or their data subject.
func (c *change) markCopies(w *writer, p *Prepared) error {
	into := c.table
	if c.verb == "DELETE" {
		return nil
	}
	if p.session.content.read {
		if err := w.reader.MarkCopies(into, ledgerOrigin); err != nil {
			return err
		}
	}
	for _, read := range p.selects {
		if into.Subject == 0 && read.Identity() == into.Identity() {
			continue
		}
		origins, err := p.session.copiedInto(w.reader, w.catalog, read.Table)
		if err != nil {
			return err
		}
		if read.Encrypted() && (into.Subject != 0 || readsPrivate(p.parsed.Statement, read, append(slices.Clip(p.selects), readTable{Table: into}))) {
			origins = append(origins, read.Table)
		}
		for _, from := range origins {
			if into.Encrypted() && from.Subject == 0 {
				continue
			}
			if into.Subject != 0 {
				if f := c.flowFrom(p, read.Table); f == flowNone || f == flowSameSubject && !w.metOtherSubject && !c.exposes(read.Table) {
					continue
				}
			}
			if err := w.reader.MarkCopies(into, from); err != nil {
				return err
			}
			if into.Temporary() {
				p.session.temporaries.noteOrigin(from)
			}
		}
	}
	return nil
}

// exposes reports whether an INSERT selects a private column of a table, other than its data subject, into a column in
// clear text, such as that of a primary key.
func (c *change) exposes(from *tables.Table) bool {
	for i, a := range c.selected[:min(len(c.selected), len(c.targets))] {
		if a.Table != tableOID(from) || a.Place < 1 || a.Place > len(from.Columns) {
			continue
		}
		if n := from.Columns[a.Place-1].Number; n != from.Subject && !from.InClearText(n) && c.table.InClearText(c.table.Columns[c.targets[i]].Number) {
			return true
		}
	}
	return false
}

func (t *temporaries) noteOrigin(from *tables.Table) {
	if t.origins == nil {
		t.origins = map[int64]*tables.Table{}
	}
	t.origins[from.Identity()] = from
}

// copiedInto returns the encrypted tables whose values a table without a subject column has got.
func (s *Session) copiedInto(r *tables.Reader, c *tables.Catalog, into *tables.Table) (origins []*tables.Table, err error) {
	if into.Subject != 0 {
		return nil, nil
	}
	candidates := []*tables.Table{ledgerOrigin}
	dropped := maps.Clone(s.temporaries.origins)
	delete(dropped, ledgerOrigin.Identity())
	for _, t := range c.Tables.All() {
		if t.Encrypted() {
			candidates = append(candidates, t)
			delete(dropped, t.Identity())
		}
	}
	for _, identity := range slices.Sorted(maps.Keys(dropped)) {
		candidates = append(candidates, dropped[identity])
	}
	for _, t := range candidates {
		if into.Encrypted() && t.Subject == 0 {
			continue
		}
		if copied, err := r.HasCopies(into, t); err != nil {
			return nil, err
		} else if copied {
			origins = append(origins, t)
		}
	}
	return origins, nil
}

// encryptedOrigins returns the encrypted tables whose private columns a statement reads, directly or through temporary
// tables. It leaves out the table that the statement writes.
func (s *Session) encryptedOrigins(r *tables.Reader, c *tables.Catalog, st syntax.Statement, selects []readTable, into *tables.Table) (origins []*tables.Table, err error) {
	for _, read := range selects {
		switch {
		case read.Identity() == into.Identity():
		case read.Temporary():
			copied, err := s.copiedInto(r, c, read.Table)
			if err != nil {
				return nil, err
			}
			origins = append(origins, copied...)
		case read.Encrypted() && readsPrivate(st, read, append(slices.Clip(selects), readTable{Table: into})):
			origins = append(origins, read.Table)
		}
	}
	return origins, nil
}

// copySearch finds the tables that may have copies of a subject's rows.
type copySearch struct {
	subject string
	reader  *tables.Reader
	all     map[int64]tableVersion
	history func(tableVersion) (*lineage.Lineage, error)
}

const copiesRemain = "they are not erased, and stay readable in its history even if you delete them or drop it"

func markWarning(t *tables.Table, how string) string {
	return fmt.Sprintf("table %q got values %s, so it may have copies of the subject's; %s", t.Name, how, copiesRemain)
}

// of returns a warning for each table that may have copies from one in which the subject has rows.
func (s *copySearch) of(ctx context.Context, from *tables.Table) (warnings []string, err error) {
	for _, identity := range slices.Sorted(maps.Keys(s.all)) {
		t := s.all[identity]
		marked, err := s.reader.HasCopies(t.Table, from)
		if err != nil {
			return warnings, err
		}
		if marked {
			how := "from " + originName(from)
			if identity == from.Identity() {
				how = "from its own rows of other data subjects"
			}
			warnings = append(warnings, markWarning(t.Table, how))
			continue
		}
		column := copiedSubjectColumn(from, t.Table)
		if column == nil {
			continue
		}
		if has, err := s.hasSubject(ctx, t, column); err != nil {
			return warnings, err
		} else if has {
			warnings = append(warnings, fmt.Sprintf("table %q has columns of the encrypted table %q, and rows with the subject in column %q; %s", t.Name, from.Name, column.Name, copiesRemain))
		}
	}
	return warnings, nil
}

// copiedSubjectColumn recognises a copy without a mark, as clients and releases before 0.4.0 make them. It has the subject
// column and a private column of its origin, by their names. The result is nil for any other table.
func copiedSubjectColumn(from, t *tables.Table) *tables.Column {
	sharesPrivate := slices.ContainsFunc(from.Columns, func(c tables.Column) bool { return !from.InClearText(c.Number) && t.Column(c.Name) != nil })
	if t.Subject != 0 || !sharesPrivate {
		return nil
	}
	return t.Column(from.ByNumber(from.Subject).Name)
}

// hasSubject reads the versions of a table's rows until one has the subject in a column.
func (s *copySearch) hasSubject(ctx context.Context, t tableVersion, column *tables.Column) (bool, error) {
	l, err := s.history(t)
	if err != nil {
		return false, err
	}
	for _, stage := range l.Stages() {
		for e, err := range stage.Keys() {
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return false, err
			}
			if has, err := s.rowHasSubject(stage, e.Key, column); has || err != nil {
				return has, err
			}
		}
	}
	return false, nil
}

func (s *copySearch) rowHasSubject(stage lineage.Stage, key []byte, column *tables.Column) (bool, error) {
	for v, err := range stage.Versions(key) {
		var value any
		if err == nil && v.Entry.Live {
			value, err = v.Value(column)
		}
		if err != nil && !errors.Is(err, retention.ErrErased) {
			return false, err
		}
		if value != nil && subjects.Same(tables.SubjectText(column.Typ, value), s.subject) {
			return true, nil
		}
	}
	return false, nil
}
