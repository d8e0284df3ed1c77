package sql

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// The tables are the state of graven ingest (docs/format.md, section 42).
const (
	sourcePositionName = "graven_source_position"
	ingestCursors      = "graven_ingest"
	ingestTables       = "graven_ingest_tables"
	ingestGaps         = "graven_ingest_gaps"
)

func sourceFunctions(m builtin.Registry) {
	for _, args := range []string{"timestamptz", "timestamptz text"} {
		m.Add(sourcePositionName, args, "int8", func(e *builtin.Env, a []any) (any, error) {
			publication, _ := a[len(a)-1].(string)
			return sessionOf(e).sourcePosition(a[0].(int64), publication)
		})
	}
}

// ingestRow is a row of the ingest's state.
type ingestRow struct {
	seq    uint64 // the record that wrote it
	values map[string]any
}

func (r ingestRow) time(column string) (t int64, known bool) {
	t, known = r.values[column].(int64)
	return t, known
}

// ingestRows reads the rows of a publication, or of all if it is empty. The table is nil if it does not exist at w.
func (s *Session) ingestRows(w tables.View, table, publication string) (t *tables.Table, rows []ingestRow, err error) {
	r := tables.NewReader(w, false)
	doc, there, err := r.Get(tables.DocKey(tables.TablePrefix, table))
	if err != nil || !there {
		return nil, nil, err
	}
	text, err := r.Text(doc)
	if err == nil {
		t, err = tables.ReadTable(text)
	}
	if err != nil {
		return nil, nil, err
	}
	prefix := t.RowPrefix(0)
	if publication != "" {
		if prefix, err = types.AppendKey(prefix, types.Of(types.Text), publication); err != nil || len(prefix) > tables.MaxKey {
			return t, nil, err
		}
	}
	for it, err := range r.Scan(prefix, tables.After(prefix), false) {
		if err == nil {
			text, err = r.Text(it)
		}
		if err != nil {
			return nil, nil, err
		}
		values, err := t.Values(text)
		if err != nil {
			return nil, nil, err
		}
		row := ingestRow{it.Entry.Seq, map[string]any{}}
		for i, c := range t.Columns {
			row.values[c.Name] = values[i]
		}
		rows = append(rows, row)
	}
	return t, rows, s.tick()
}

// ingestCursor returns the newest state of a publication, or of the only one.
func (s *Session) ingestCursor(w tables.View, publication string) (ingestRow, error) {
	c, err := s.newestCatalog()
	if err != nil {
		return ingestRow{}, err
	}
	t, rows, err := s.ingestRows(w, ingestCursors, publication)
	if err == nil && t != nil {
		err = s.mayTable(c, t, ActionSelect)
	}
	switch {
	case err != nil:
		return ingestRow{}, err
	case len(rows) == 1:
		return rows[0], nil
	case len(rows) > 1:
		return ingestRow{}, sqlstate.New(sqlstate.InvalidParameter, "the vault follows %d publications; name one as the second argument of %s", len(rows), sourcePositionName)
	case publication != "":
		return ingestRow{}, sqlstate.New(sqlstate.UndefinedObject, "the vault does not follow publication %q", publication)
	}
	return ingestRow{}, sqlstate.New(sqlstate.UndefinedObject, "the vault follows no publication; %s requires graven ingest", sourcePositionName)
}

// sourcePosition returns a record at which the tables of a publication are as the source had them at one of its times.
func (s *Session) sourcePosition(at int64, publication string) (any, error) {
	r, err := s.reader(false)
	if err != nil {
		return nil, err
	}
	w := r.View
	if s.settings["graven.as_of"] != "" { // a gap may have been found since
		w = s.db.view()
	}
	newest, err := s.ingestCursor(w, publication)
	if err != nil {
		return nil, err
	}
	publication, _ = newest.values["publication"].(string)
	shown := func(t int64) string { return s.FormatValue(types.Of(types.TimestampTZ), t) }
	refuse := func(why, hint string) (any, error) {
		e := sqlstate.New(sqlstate.InvalidParameter, "the ledger cannot show publication %q as of source time %s: %s", publication, shown(at), why)
		e.Hint = hint
		return nil, e
	}
	const catchUp = "Let graven ingest catch up, or run it with --once."
	if complete, known := newest.time("complete_time"); !known {
		return refuse("the ingest has not recorded how far it is complete", catchUp)
	} else if at > complete {
		return refuse("it is complete only up to "+shown(complete), catchUp)
	}
	_, gaps, err := s.ingestRows(w, ingestGaps, publication)
	if err != nil {
		return nil, err
	}
	for _, gap := range gaps {
		from, begins := gap.time("from_time")
		if to, ends := gap.time("to_time"); (!begins || from < at) && (!ends || at < to) {
			cause, _ := gap.values["cause"].(string)
			return refuse("that time is in a gap ("+cause+")", "The table "+ingestGaps+" has the gap's tables and times.")
		}
	}
	found, err := s.cursorAt(w, publication, "source_time", at)
	switch _, known := found.time("source_time"); {
	case err != nil:
		return nil, err
	case !known:
		return refuse("that time is before the first copy, or was ingested by release 0.2.0", "The earliest time is min(source_time) in graven.graven_ingest_history.")
	case found.values["consistent"] != true:
		return refuse("the tables were not consistent then", "See source_time and consistent in graven.graven_ingest_history.")
	}
	if altered, err := s.alteredAround(w, publication, found.seq, at); err != nil {
		return nil, err
	} else if altered {
		return refuse("a table was altered, and PostgreSQL does not publish whether that was before or after that time", "Choose a record by commit_time and step_kind in graven.graven_ingest_history.")
	}
	return int64(found.seq), nil
}

// alteredAround reports whether the ingest learned of a definition after a record, and no later than its first check of
// the source's catalog after a time. The source may have had that definition at that time.
func (s *Session) alteredAround(w tables.View, publication string, seq uint64, at int64) (bool, error) {
	unchecked, err := s.cursorAt(w, publication, "complete_time", at-1)
	if err != nil || unchecked.seq <= seq {
		return false, err
	}
	past, err := w.At(unchecked.seq)
	if err != nil {
		return false, tables.LedgerError(err)
	}
	_, rows, err := s.ingestRows(past, ingestTables, publication)
	return slices.ContainsFunc(rows, func(r ingestRow) bool { return r.seq > seq }), err
}

// cursorAt bisects the log for the last state of a publication in which a column is not after a time. The column is
// NULL at first, and then never decreases.
func (s *Session) cursorAt(w tables.View, publication, column string, at int64) (found ingestRow, err error) {
	for low, high := uint64(0), w.Seq()+1; low < high; {
		middle := low + (high-low)/2
		past, err := w.At(middle)
		if err != nil {
			return found, tables.LedgerError(err)
		}
		_, rows, err := s.ingestRows(past, ingestCursors, publication)
		if err != nil {
			return found, err
		}
		row := append(rows, ingestRow{})[0]
		if t, known := row.time(column); known && t > at {
			high = middle
		} else {
			found, low = row, middle+1
		}
	}
	return found, nil
}
