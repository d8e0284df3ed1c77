package retain

// An event names a table or a data subject. A change of a table's name or subject column can therefore start the periods
// of rows that the event was not about. Only the writer applies these rules.

import (
	"math"
	"slices"

	"graven/internal/format/appendonly"
	"graven/internal/format/record/retention"
)

// refuseInheritedEvent refuses to give a table with rows a name that had its event earlier, because the earliest event
// starts a period. s lacks the markers of the transaction.
func (s Classes) refuseInheritedEvent(log Log, tx *Tx) error {
	w, writes := log.(Writer)
	if !tx.New || !writes || len(tx.TableMarkers) == 0 || !s.awaitsEvents() {
		return nil
	}
	tables, err := w.FilledTables()
	if err != nil {
		return err
	}
	for _, marker := range tx.TableMarkers {
		name, number, _ := ParseTableMarker(marker) // the rule has made it
		i := slices.IndexFunc(tables, func(t FilledTable) bool { return t.Number == number && s.awaitsEvent(t.Class) })
		if i < 0 {
			continue
		}
		own, err := closingOfTable(log, s.tables.of(tables[i].Name, tables[i].Numbers()))
		if err != nil {
			return err
		}
		switch inherited, err := eventOfTable(log, name); {
		case err != nil:
			return err
		case inherited < own:
			return breach(`record %d has the retention event of the name %q, which would start the periods of the rows of table %q too early; `+
				`choose another name`, inherited, name, tables[i].Name)
		}
	}
	return nil
}

// closingOfTable is eventOfTable, except that a table which was ever reopened has rows that any other event could start.
func closingOfTable(log Log, names []string) (uint64, error) {
	for _, name := range names {
		if f, err := log.Fact(ReopenPrefix + ScopeText(tableScope(name))); f.Live || err != nil {
			return math.MaxUint64, err
		}
	}
	return eventOfTable(log, names...)
}

// eventOfTable returns the record of the earliest event for some names, or [math.MaxUint64].
func eventOfTable(log Log, names ...string) (uint64, error) {
	earliest := uint64(math.MaxUint64)
	for _, name := range names {
		for f, err := range log.History(EventPrefix + ScopeText(tableScope(name))) {
			if err != nil {
				return 0, err
			}
			earliest = min(earliest, f.Seq)
		}
	}
	return earliest, nil
}

func (s Classes) awaitsEvent(class string) bool {
	c := s.Get(class)
	return c != nil && c.FromEvent
}

// subjectMayStart reports whether another subject column may start the periods of a table's rows in a class.
func (s Classes) subjectMayStart(log Log, class string) (bool, error) {
	if !s.awaitsEvent(class) {
		return false, nil
	}
	f, err := first(log, EventPrefix+string(retention.OfPseudonym)+":")
	return f.Seq != 0, err
}

// subjectColumn returns the name of the column with the data subject, or "".
func (d *Definition) subjectColumn() string {
	if i := slices.IndexFunc(d.Columns, func(c appendonly.Column) bool { return c.Number == d.DataSubject }); i >= 0 {
		return d.Columns[i].Name
	}
	return ""
}
