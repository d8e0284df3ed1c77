package tables

import (
	"bytes"
	"slices"
	"strings"

	"graven/internal/format/record"
)

// A reservation of index numbers writes a table's document, but does not change the table. So it is in the way of no
// other transaction that only depends on the definition.

// OnlyReserves reports whether now is the definition was with a greater Last. Either may be nil.
func OnlyReserves(was, now *Table) bool {
	if was == nil || now == nil || was.newer || now.newer || was.Last >= now.Last {
		return false
	}
	raised := *was
	raised.Last = now.Last
	a, errA := Document(&raised)
	b, errB := Document(now)
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

// OnlyReservedSince returns the newest record that wrote a table's key, if all records after since that wrote it were
// reservations. Otherwise, and after an error, it returns 0.
func OnlyReservedSince(w View, key []byte, since uint64) (newest uint64) {
	var later *Table
	for e, err := range w.History(key) {
		if err != nil || !e.Live {
			return 0
		}
		text, err := w.Bytes(e)
		if err != nil {
			return 0
		}
		t, err := ReadTable(text)
		if err != nil || later != nil && !OnlyReserves(t, later) {
			return 0
		}
		if later, newest = t, max(newest, e.Seq); e.Seq <= since {
			return newest
		}
		if !writesOnlyTables(w, e.Seq) { // a change of a domain, for one, writes its tables' documents to stop their writers
			return 0
		}
	}
	return 0
}

// writesOnlyTables reports whether a record has no other keys than the catalogue's and those of tables' documents.
func writesOnlyTables(w View, seq uint64) bool {
	line, err := w.Record(seq)
	if err != nil {
		return false
	}
	rec, err := record.Parse(line)
	if err != nil {
		return false
	}
	tx, is := rec.Body.(*record.Tx)
	return is && tx.Wide == nil && !slices.ContainsFunc(tx.Ops, func(op record.Op) bool {
		return string(op.Key) != CatalogKey && !bytes.HasPrefix(op.Key, []byte(TablePrefix))
	})
}

// PassReservations makes the transaction depend on the newest versions of the tables' documents that only reservations
// have written since it read them. It reports whether there are any, so that a failed commit is worth another try.
func (r *Reader) PassReservations(newest View) (passed bool) {
	for key, seq := range r.Points {
		if !strings.HasPrefix(key, TablePrefix) || r.Writes[key] != nil {
			continue
		}
		if now := OnlyReservedSince(newest, []byte(key), seq); now > seq {
			r.Points[key], passed = now, true
		}
	}
	return passed
}
