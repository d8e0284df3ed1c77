package retain

// A table gets a new number with its subject column. This file finds the owners of the rows under its earlier numbers.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"graven/internal/format/appendonly"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// earlyTable describes a number that a table had before it had a subject column.
type earlyTable struct {
	columns []appendonly.Column // each form of those that became the subject column
	next    int64               // the table's first number with a subject column; 0 if that has another primary key
}

// definitions returns all that tables have had, by their first numbers.
func (f *finder) definitions() (map[int64][]*Definition, error) {
	prefix, all := []byte(appendonly.TablePrefix), map[int64][]*Definition{}
	f.dependOnAll(record.SpaceSQL, prefix)
	for u, err := range f.valuesUnder(record.SpaceSQL, prefix) {
		var text []byte
		if err == nil {
			text, err = f.Plaintext(u)
		}
		if err != nil {
			return nil, fmt.Errorf("the definition of a table: %w", err)
		}
		if d, invalid := ParseDefinition(u.Op.Key, text); invalid == nil {
			all[d.Numbers()[0]] = append(all[d.Numbers()[0]], d)
		}
	}
	return all, nil
}

func (f *finder) earlyTables() (map[int64]*earlyTable, error) {
	all, err := f.definitions()
	if err != nil {
		return nil, err
	}
	tables := map[int64]*earlyTable{}
	for _, versions := range all {
		slices.SortStableFunc(versions, func(a, b *Definition) int { return len(a.Earlier) - len(b.Earlier) })
		first := slices.IndexFunc(versions, func(d *Definition) bool { return d.DataSubject != 0 })
		for _, d := range versions[:max(first, 0)] {
			if tables[d.Number] == nil {
				tables[d.Number] = &earlyTable{}
			}
			tables[d.Number].add(d, versions[first:])
		}
		for _, d := range versions[:first+1] {
			for _, number := range d.Earlier {
				if tables[number] == nil { // the transaction that gave it replaced it too, so no definition has it
					t := &earlyTable{}
					t.add(d, versions[first:])
					tables[number], t.next = t, 0 // its primary key is unknown
				}
			}
		}
	}
	return tables, nil
}

// add takes in one definition. later are those with a subject column.
func (t *earlyTable) add(d *Definition, later []*Definition) {
	if slices.Equal(d.Primary, later[0].Primary) {
		t.next = later[0].Number
	}
	for _, c := range d.Columns {
		isSubject := slices.ContainsFunc(later, func(l *Definition) bool { return l.DataSubject == c.Number })
		if isSubject && !slices.Contains(t.columns, c) {
			t.columns = append(t.columns, c)
		}
	}
}

// addRowOwners adds the subject that a row names, and the one for which the same row was first encrypted. If it names
// none, the column may have been filled later, so the row's last version counts.
func (r *Reader) addRowOwners(o *Owners, u Use) (err error) {
	f := r.finder
	if f.tables == nil {
		f.tables, err = f.earlyTables()
	}
	number, _ := TableOf(u.Op)
	t := f.tables[number]
	if t == nil {
		return err
	}
	if !u.Op.HasValue() || !r.addNamedOwners(o, u, t) {
		for last, err := range f.values(record.SpaceSQL, u.Op.Key) {
			if err != nil {
				return err
			}
			r.addNamedOwners(o, last, t)
			break
		}
	}
	if t.next == 0 {
		return nil
	}
	_, id, _ := bytes.Cut(u.Op.Key, []byte(" "))
	return r.addNextOwner(o, record.SpaceSQL, append(TableKeys(t.next), id...), 0)
}

// addNamedOwners reads the subject from a row, and reports whether it has one.
func (r *Reader) addNamedOwners(o *Owners, row Use, t *earlyTable) (named bool) {
	if len(t.columns) == 0 {
		return false
	}
	var members map[string]*string
	text, err := r.finder.Plaintext(row)
	if err != nil || json.Unmarshal(text, &members) != nil {
		o.Unknown = o.Unknown || !errors.Is(err, retention.ErrErased)
		return false
	}
	for _, c := range t.columns {
		subject, has := members[c.Member]
		if !has {
			subject = c.Missing
		}
		if subject != nil {
			r.addOwner(o, *subject)
			named = true
		}
	}
	return named
}
