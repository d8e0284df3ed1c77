package sql

import (
	"encoding/json"
	"fmt"
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// Only its ingest changes a table that follows a source. A transaction of an ingest begins by moving the cursor, and is
// recognised by that. This prevents mistakes; grants decide who may write the ingest's state.

// ingestedTable is a row of graven_ingest_tables.
type ingestedTable struct {
	OID          uint32
	Schema, Name string
	Key          []string
	Left         bool
}

// ingested returns the tables of all ingests by their names in c, unless the transaction is one of an ingest.
func (w *writer) ingested(c *tables.Catalog) (map[string]ingestedTable, error) {
	// While a dump is restored, the tables get their rows first, and then their keys.
	if txn, state := w.session.txn, c.Tables.Get(ingestTables); txn != nil && txn.ingests || state == nil || state.Primary == nil {
		return nil, nil
	}
	_, rows, err := w.session.ingestRows(w.reader.View, ingestTables, "")
	found := map[string]ingestedTable{}
	for _, row := range rows {
		var t ingestedTable
		if text, _ := row.values["definition"].(string); json.Unmarshal([]byte(text), &t) == nil {
			found[tables.Join(t.Schema, t.Name)] = t
		}
	}
	return found, err
}

func (t ingestedTable) refusal() error {
	return hinted(sqlstate.NotInState, fmt.Sprintf("table %q follows a PostgreSQL database, and only graven ingest can change it", t.Name),
		fmt.Sprintf("Make the change in the source. If the ingest has ended for good, release the table with: DELETE FROM public.%s WHERE source_oid = %d", ingestTables, t.OID))
}

// mayWriteRows refuses to change the rows of an ingested table.
func (w *writer) mayWriteRows(t *tables.Table) error {
	if t.Name == ingestCursors && w.session.txn != nil {
		w.session.txn.ingests = true
	}
	if t.Temporary() || w.catalog.Tables.Get(ingestTables) == nil {
		return nil
	}
	if t.Name == ingestGaps {
		return w.mayWriteGaps()
	}
	// An ingest follows only the tables that it has created, so this answer lasts.
	own, key := &w.session.db.notIngested, [2]any{t.Identity(), t.Name}
	if _, known := own.Load(key); known {
		return nil
	}
	all, err := w.ingested(w.catalog)
	if source, is := all[t.Name]; is && !source.Left {
		return source.refusal()
	} else if !is && all != nil && err == nil {
		own.Store(key, true)
	}
	return err
}

// mayWriteGaps refuses to change the record of what the history of an ingested table lacks.
func (w *writer) mayWriteGaps() error {
	all, err := w.ingested(w.catalog)
	if err == nil && len(all) > 0 {
		return sqlstate.New(sqlstate.NotInState, "table %q says which changes an ingest has missed, and only graven ingest can change it", ingestGaps)
	}
	return err
}

// keptIngested refuses a statement that has changed the name, the rows, the columns or the constraints of an ingested table.
func (d *definer) keptIngested(st syntax.Statement, before *tables.Catalog) error {
	if alter, is := st.(*syntax.Alter); is && !slices.ContainsFunc(alter.Changes, func(c syntax.Change) bool {
		return c.What != "set options" && c.What != "reset options" // encryption writes the same rows again
	}) {
		return nil
	}
	all, err := d.ingested(before)
	for name, source := range all {
		was, is := before.Tables.Get(name), d.catalog.Tables.Get(name)
		if was == nil || source.Left || was.Primary == nil && source.Key != nil {
			continue
		}
		if is == nil || !takesSameRows(was, is) {
			return source.refusal()
		}
	}
	return err
}

// takesSameRows reports whether a table has kept its rows, its columns and their marks, and has no new constraint.
func takesSameRows(was, is *tables.Table) bool {
	constraints := func(t *tables.Table) int {
		return len(t.Checks) + len(t.Foreign) + len(slices.DeleteFunc(slices.Clone(t.Indexes), func(x tables.Index) bool { return !x.Unique }))
	}
	return was.Number == is.Number && was.PrimaryName == is.PrimaryName && constraints(is) <= constraints(was) &&
		slices.EqualFunc(was.Columns, is.Columns, func(a, b tables.Column) bool {
			return a.Number == b.Number && a.Name == b.Name && a.Type == b.Type && (a.NotNull || !b.NotNull) &&
				bind.DifferencesOf(a.Comment) == bind.DifferencesOf(b.Comment)
		})
}
