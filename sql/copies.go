package sql

// Values that a statement copies out of an encrypted table are not erased with their rows. The statement warns and marks
// its table, and the report of an erasure names the marked tables.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven"
	"graven/internal/format/subjects"
	"graven/sql/internal/lineage"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
)

// exposes reports whether values lose their encryption or their data subject when they are copied.
func exposes(from, into *tables.Table) bool {
	return !into.Encrypted() || from.Subject != 0 && into.Subject == 0
}

func (b *planner) noteSelected(t *tables.Table) {
	if b.selects != nil {
		*b.selects = append(*b.selects, t)
	}
}

// markCopies follows a statement that has written rows of a table.
func (p *Prepared) markCopies(w *writer, into *tables.Table) error {
	origins, err := p.encryptedOrigins(w, into)
	if err != nil {
		return err
	}
	for _, from := range origins {
		switch {
		case !exposes(from, into):
			continue
		case into.Temporary():
		case into.Encrypted():
			p.session.warn(sqlstate.Warning, fmt.Sprintf("table %q has no data subject column, so values that it gets from table %q are not erased with their subject", into.Name, from.Name))
		default:
			p.session.warn(sqlstate.Warning, fmt.Sprintf("table %q is not encrypted, so values that it gets from the encrypted table %q stay in clear text and cannot be erased", into.Name, from.Name))
		}
		if err := w.reader.MarkCopies(into, from); err != nil {
			return err
		}
	}
	return nil
}

// encryptedOrigins returns the other encrypted tables that the statement reads, directly or through copies, by name.
func (p *Prepared) encryptedOrigins(w *writer, into *tables.Table) (origins []*tables.Table, err error) {
	for _, read := range p.selects {
		if read.Identity() == into.Identity() {
			continue
		}
		if read.Encrypted() {
			origins = append(origins, read)
		}
		for _, t := range w.catalog.Tables.All() {
			if !t.Encrypted() || !exposes(t, read) {
				continue
			}
			if copied, err := w.reader.HasCopies(read, t); err != nil {
				return nil, err
			} else if copied {
				origins = append(origins, t)
			}
		}
	}
	slices.SortFunc(origins, func(a, b *tables.Table) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(origins, func(a, b *tables.Table) bool { return a.Identity() == b.Identity() }), nil
}

// copySearch finds the tables that may have copies of a subject's rows.
type copySearch struct {
	subject string
	reader  *tables.Reader
	all     map[int64]tableVersion
	history func(tableVersion) (*lineage.Lineage, error)
}

// of returns a warning for each table that may have copies from one in which the subject has rows.
func (s *copySearch) of(ctx context.Context, from *tables.Table) (warnings []string, err error) {
	const remains = "they are not erased, and stay readable in its history even if you delete them or drop it"
	for _, identity := range slices.Sorted(maps.Keys(s.all)) {
		t := s.all[identity]
		marked, err := s.reader.HasCopies(t.Table, from)
		if err != nil {
			return warnings, err
		}
		if marked {
			warnings = append(warnings, fmt.Sprintf("table %q got values from the encrypted table %q, so it may have copies of the subject's; %s", t.Name, from.Name, remains))
			continue
		}
		column := copiedSubjectColumn(from, t.Table)
		if column == nil {
			continue
		}
		if has, err := s.hasSubject(ctx, t, column); err != nil {
			return warnings, err
		} else if has {
			warnings = append(warnings, fmt.Sprintf("table %q has columns of the encrypted table %q, and rows with the subject in column %q; %s", t.Name, from.Name, column.Name, remains))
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
		if err != nil && !errors.Is(err, graven.ErrErased) {
			return false, err
		}
		if value != nil && subjects.Same(tables.StoredText(column.Typ, value), s.subject) {
			return true, nil
		}
	}
	return false, nil
}
