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

	"graven"
	"graven/internal/format/subjects"
	"graven/sql/internal/lineage"
	"graven/sql/internal/tables"
	"graven/sql/syntax"
)

// exposes reports whether values lose their encryption when they are copied, or may lose their data subject.
func exposes(from, into *tables.Table) bool {
	return !into.Encrypted() || from.Subject != 0 && (into.Subject == 0 || into.ByNumber(into.Subject).Name != from.ByNumber(from.Subject).Name)
}

// markCopies follows a statement that has written values from some encrypted tables.
func markCopies(r *tables.Reader, origins []*tables.Table, into *tables.Table) error {
	for _, from := range origins {
		if !exposes(from, into) {
			continue
		}
		if err := r.MarkCopies(into, from); err != nil {
			return err
		}
	}
	return nil
}

// encryptedOrigins returns the encrypted tables whose private columns a statement reads, directly or through copies, by
// name. It leaves out the table that the statement writes. secret has those whose values do not come from clear text.
func encryptedOrigins(r *tables.Reader, c *tables.Catalog, st syntax.Statement, selects []readTable, into *tables.Table) (origins, secret []*tables.Table, err error) {
	for _, read := range selects {
		if read.Identity() == into.Identity() {
			continue
		}
		if read.Encrypted() && readsPrivate(st, read, append(slices.Clip(selects), readTable{Table: into})) {
			origins, secret = append(origins, read.Table), append(secret, read.Table)
		}
		for _, t := range c.Tables.All() {
			if !t.Encrypted() || !exposes(t, read.Table) {
				continue
			}
			if copied, err := r.HasCopies(read.Table, t); err != nil {
				return nil, nil, err
			} else if copied && read.Temporary() {
				origins, secret = append(origins, t), append(secret, t)
			} else if copied {
				origins = append(origins, t)
			}
		}
	}
	slices.SortFunc(origins, func(a, b *tables.Table) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(origins, func(a, b *tables.Table) bool { return a.Identity() == b.Identity() }), secret, nil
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
		if value != nil && subjects.Same(tables.SubjectText(column.Typ, value), s.subject) {
			return true, nil
		}
	}
	return false, nil
}
