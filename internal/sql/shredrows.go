package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/subjects"
	"graven/internal/sql/lineage"
	"graven/internal/sql/tables"
)

// maxNamedRows bounds the versions that a report names besides those of the vault's own search.
const maxNamedRows = 1000

// readableRows finds the versions of a subject's rows that an erasure leaves readable. The vault knows those under the
// same stored key as an erased one. This search names them for people, and adds those under earlier and later keys.
type readableRows struct {
	subject string
	erased  map[string]map[string]bool   // the stored keys with an erased version, by the prefix of their table
	names   map[retain.RowVersion]string // for the beginning of a warning of the vault, a better one
	found   []string
	more    int
	own     int      // how many versions are in clear text, or have no subject or another one
	copies  []string // warnings about other tables
	clear   bool     // some of those versions or copies may be in clear text
}

func newReadableRows(ctx context.Context, w *ledger.View, subject string, covered []retention.KeyReport) (*readableRows, error) {
	r := &readableRows{subject: subject, erased: map[string]map[string]bool{}, names: map[retain.RowVersion]string{}}
	keys, err := keyIDs(covered)
	if err != nil {
		return nil, err
	}
	return r, eachRowUnder(ctx, w, keys, func(_ uint64, op *record.Op) error {
		prefix := tables.IndexOf(string(op.Key))
		if r.erased[prefix] == nil {
			r.erased[prefix] = map[string]bool{}
		}
		r.erased[prefix][string(op.Key)] = true
		return nil
	})
}

func keyIDs(covered []retention.KeyReport) (keys []encryption.KeyID, err error) {
	for _, k := range covered {
		id, err := encryption.ParseKeyID(k.DataKey)
		if keys = append(keys, id); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// search examines one table. It reads all rows of the time before the table got its subject column.
func (r *readableRows) search(ctx context.Context, l *lineage.Lineage) error {
	ids := map[string][]int{} // of the subject's rows, with the primary key that they are made of
	for _, s := range l.Stages() {
		prefix := string(s.Table.RowPrefix(0))
		for key := range r.erased[prefix] {
			ids[key[len(prefix):]] = s.Table.Primary
		}
	}
	begins := map[int64]uint64{} // stages can share a number
	for _, s := range l.Stages() {
		prefix := string(s.Table.RowPrefix(0))
		examine := func(key string) error {
			primary, known := ids[key[len(prefix):]]
			return cmp.Or(ctx.Err(), r.versions(l.Table, s, key, begins[s.Table.Number], known && slices.Equal(primary, s.Table.Primary)))
		}
		if s.Table.Subject == l.Table.Subject {
			for _, id := range slices.Sorted(maps.Keys(ids)) {
				if err := examine(prefix + id); err != nil {
					return err
				}
			}
		} else {
			for e, err := range s.Keys() {
				if err == nil {
					err = examine(string(e.Key))
				}
				if err != nil {
					return err
				}
			}
		}
		begins[s.Table.Number] = s.Until
	}
	return nil
}

// searchCopies looks for copies from a table, if the subject has rows in it.
func (r *readableRows) searchCopies(ctx context.Context, l *lineage.Lineage, s *copySearch) error {
	if !slices.ContainsFunc(l.Stages(), func(s lineage.Stage) bool { return r.erased[string(s.Table.RowPrefix(0))] != nil }) {
		return nil
	}
	warnings, err := s.of(ctx, l.Table)
	r.copies, r.clear = append(r.copies, warnings...), r.clear || len(warnings) > 0
	return err
}

// versions examines those of one key from a record on. sameRow says that the row has an erased version under some key.
func (r *readableRows) versions(t *tables.Table, s lineage.Stage, key string, from uint64, sameRow bool) error {
	column, erased := t.ByNumber(t.Subject), r.erased[tables.IndexOf(key)][key]
	var life rowLife
	defer r.endLife(&life)
	for v, err := range s.Versions([]byte(key)) {
		if err != nil || v.Seq < from {
			return err
		}
		if !v.Entry.Live {
			r.endLife(&life)
			continue
		}
		subject, err := v.Value(column)
		if errors.Is(err, retention.ErrErased) {
			life.ofSubject = true
			continue
		}
		if err != nil {
			return err
		}
		if !sameRow && !r.isSubject(column, subject) {
			continue
		}
		if filedBy := s.Table.ByNumber(s.Table.Subject); filedBy != nil {
			if subject, err = v.Value(filedBy); err != nil {
				return err
			}
			if life.ofSubject = life.ofSubject || !erased || r.isSubject(filedBy, subject); !r.isSubject(filedBy, subject) {
				life.ofOthers++
			}
		}
		r.clear = r.clear || !s.Table.Encrypted()
		row := "a row"
		if primary, _ := v.KeyText(); primary != "" { // it has been read
			row = "the row " + primary
		}
		if s.Table.Subject == 0 && !erased {
			r.own++
		}
		switch name := fmt.Sprintf("record %d wrote %s of table %q", v.Seq, row, t.Name); {
		case erased:
			r.names[retain.RowVersion{Seq: v.Seq, Key: string(key)}] = name
		case len(r.found) == maxNamedRows:
			r.more++
		case !s.Table.Encrypted():
			r.found = append(r.found, name+" without encryption, so that version cannot be shredded")
		case s.Table.Subject == 0:
			r.found = append(r.found, name+" without a data subject, so that version stays readable")
		default:
			r.found = append(r.found, name+" for another data subject or in another class, so that version stays readable")
		}
	}
	return nil
}

// rowLife is about the versions of a row between two deletes. If a statement has changed the row's data subject, the
// versions of the other subject have the same values. A row that merely reuses a key has not.
type rowLife struct {
	ofSubject bool // some version is the subject's, here or before the table was rewritten
	ofOthers  int  // readable versions of other subjects
}

func (r *readableRows) endLife(life *rowLife) {
	if life.ofSubject {
		r.own += life.ofOthers
	}
	*life = rowLife{}
}

func (r *readableRows) isSubject(column *tables.Column, value any) bool {
	return value != nil && subjects.Same(tables.SubjectText(column.Typ, value), r.subject)
}

// addTo completes the warnings of a report.
func (r *readableRows) addTo(report *retention.Report) {
	for i, warning := range report.Warnings {
		if row, is := warning.Data.(retain.ReadableRow); is && r.names[row.Version] != "" {
			report.Warnings[i] = notice.Readable.Of(r.names[row.Version], " ", row.Why)
		}
	}
	if report.Warnings = append(report.Warnings, notice.Readable.Each(r.found)...); r.more > 0 {
		report.Warnings = append(report.Warnings, notice.Readable.Sprintf("%d more versions of the subject's rows stay readable", r.more))
	}
	report.Warnings = append(report.Warnings, notice.Readable.Each(r.copies)...)
	report.Readable += r.own + len(r.copies)
	if r.clear {
		report.Warnings = notice.Add(report.Warnings, retain.ClearCopies)
	}
}
