package sql

import (
	"bytes"
	"iter"

	"graven"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
)

// side is one of two positions that are compared.
type side struct {
	view View
	era  era // its table is nil if there was none then
}

func (x side) entries(s tables.Span) iter.Seq2[graven.Entry, error] {
	if x.era.table == nil { // what a dropped table had is still there
		return func(func(graven.Entry, error) bool) {}
	}
	return entries(x.view, s, false)
}

// changed is a version of a row that the other position has not.
func (x side) changed(e graven.Entry, sign string) *pastRow {
	return &pastRow{view: x.view, entry: e, seq: e.Seq, era: x.era, sign: sign, own: func(int) (any, error) { return sign, nil }}
}

// text is the row as a document of the table has it.
func (v *pastRow) text(t *tables.Table) ([]byte, error) {
	row := make([]any, len(t.Columns))
	for i := range row {
		var err error
		if row[i], err = v.value(t, i); err != nil {
			return nil, err
		}
	}
	return t.EncodeRow(row), nil
}

// diff yields the rows of a span that are not the same at two positions. What is the same version in both is not read.
func (p *pastRows) diff(both [2]side, s tables.Span) versions {
	return func(yield func(*pastRow, error) bool) {
		nextOld, stopOld := iter.Pull2(both[0].entries(s))
		defer stopOld()
		nextNew, stopNew := iter.Pull2(both[1].entries(s))
		defer stopNew()
		old, err1, hasOld := nextOld()
		now, err2, hasNew := nextNew()
		for hasOld || hasNew {
			order := bytes.Compare(old.Key, now.Key)
			switch {
			case !hasNew:
				order = -1
			case !hasOld:
				order = 1
			}
			same := order == 0 && old.Seq == now.Seq
			was, is := both[0].changed(old, "-"), both[1].changed(now, "+")
			err := firstOf(err1, err2, p.session.tick())
			if err == nil && order == 0 && !same {
				same, err = p.alike(was, is)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !same && order <= 0 && !yield(was, nil) || !same && order >= 0 && !yield(is, nil) {
				return
			}
			if order <= 0 {
				old, err1, hasOld = nextOld()
			}
			if order >= 0 {
				now, err2, hasNew = nextNew()
			}
		}
	}
}

func firstOf(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *pastRows) alike(a, b *pastRow) (bool, error) {
	x, err := a.text(p.table)
	if err != nil {
		return false, err
	}
	y, err := b.text(p.table)
	return bytes.Equal(x, y), err
}

// unlike leaves out of a difference what has come and gone, but for its key: rows without a primary key have ids that
// say nothing, and a new primary key gives all rows others.
func (p *pastRows) unlike(rows versions) versions {
	return func(yield func(*pastRow, error) bool) {
		var list []*pastRow // nil: it was the same as another one
		size := 0
		places := map[string][]int{} // in list, by the sign and the row
		for v, err := range rows {
			var text []byte
			if err == nil {
				text, err = v.text(p.table)
			}
			if size += len(text) + 100; err == nil && size > tables.MaxWrites {
				err = sqlstate.New(sqlstate.LimitExceeded, "the rows to compare exceed %d bytes; compare fewer rows at a time", tables.MaxWrites)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			own, other := v.sign+string(text), map[string]string{"+": "-", "-": "+"}[v.sign]+string(text)
			if there := places[other]; len(there) > 0 {
				list[there[0]], places[other] = nil, there[1:]
				continue
			}
			v.row = nil // it is read again
			places[own], list = append(places[own], len(list)), append(list, v)
		}
		for _, v := range list {
			if v != nil && !yield(v, nil) {
				return
			}
		}
	}
}
