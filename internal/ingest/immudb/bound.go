package immudb

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/ingest"
	"graven/internal/sql"
)

// checkSubjects finds, in the first pass, a row that the binding of its table would refuse. The cursor is a row too.
func (w *tableWriter) checkSubjects(t *transaction) error {
	for i := range t.Entries {
		e := &t.Entries[i]
		if e.Key[0] != spaceSQL {
			continue
		}
		if err := ingest.CheckState(w.bindings, "graven_immudb"); err != nil {
			return err
		}
		k := parseSQLKey(e.Key)
		def := w.surveyed.Tables[k.table]
		if k.kind != kindRow || !def.usable() || e.Metadata.Deleted || !e.loaded() {
			continue
		}
		b := w.bindings.TableBinding(w.surveyed.Schema, def.Name)
		if !b.NeedsSubject() || b.SubjectColumn == "" && w.catalog.Tables[k.table].usable() {
			continue
		}
		values, intact := parseRow(e.Value)
		named := false
		for id, c := range def.Columns {
			named = named || c.Name == b.SubjectColumn && len(values[id]) > 0
		}
		if intact && !named {
			return ingest.Errorf(base.ErrDenied, "Bind the table with a --subject-column that every version of every row has, such as its primary key.",
				"%v, but transaction %d of the source writes a row of table %s without one", b.Binding, t.Header.ID, def.Name)
		}
	}
	return nil
}

// readErased examines the existing tables that some entries write to.
func (w *tableWriter) readErased(ctx context.Context, entries []entry) (err error) {
	w.erased = map[uint32]*sql.ErasedRows{}
	for i := 0; i < len(entries) && err == nil; i++ {
		id := parseSQLKey(entries[i].Key).table
		def := w.catalog.Tables[id]
		if _, known := w.erased[id]; known || !def.usable() {
			continue
		}
		var key []string
		for _, column := range def.Key {
			key = append(key, def.Columns[column].Name)
		}
		w.erased[id], err = w.db.ErasedRows(ctx, w.catalog.qualified(def.Name), key)
	}
	return err
}

// withholdValues removes the rows of encrypted tables from the evidence, where no erasure would reach them.
func (w *tableWriter) withholdValues(next *catalog, entries []evidence) {
	for i := range entries {
		k := parseSQLKey(entries[i].Key)
		def := cmp.Or(next.Tables[k.table], &table{})
		if k.kind == kindRow && (w.erased[k.table] != nil || w.bindings.TableBinding(next.Schema, def.Name).Encrypted) {
			entries[i].Value = nil
		}
	}
}

// overErased prepares for a new version of a row that may be erased. The source does not say whether it is another row
// with the same key, so it is imported with a warning.
func (w *tableWriter) overErased(id uint32, name string, key []*string) (ingest.Transaction, error) {
	rows := w.erased[id]
	if rows == nil {
		return nil, nil
	}
	fate, err := rows.Find(key)
	if fate.ErasedBy != 0 {
		w.db.Warnf("the source has a newer version of the row with the key %s of table %s, which record %d erased; it is imported, so erase it again if it is about the same person",
			joined(key), name, fate.ErasedBy)
	}
	if fate.Taken {
		return ingest.DropErased(name), err
	}
	return nil, err
}

// overErased warns of a new version of a data subject's key, if the version from an earlier run is erased.
func (w *keyWriter) overErased(key []byte) {
	if b := w.bindings.Binding(key); !b.NeedsSubject() {
		return
	}
	if _, _, err := w.Read(key); errors.Is(err, retention.ErrErased) {
		w.warn("the source has a newer version of the erased key %q; it is imported, so erase it again unless its data subject has returned", keyText(key))
	}
}

// ErasedError is the error of [Keys.Read] for a value that was erased.
type ErasedError struct {
	Type string // its media type
	Err  error
}

func (e *ErasedError) Error() string { return e.Err.Error() }

// Unwrap returns the error of the vault.
func (e *ErasedError) Unwrap() error { return e.Err }

// positionType is the media type of a cursor under a bound prefix. Such a cursor expires with the data, but its type stays.
const positionType = cursorType + ";v1=%d.%d.%d.%x"

func (c *cursor) typeWithPosition() string {
	return fmt.Sprintf(positionType, c.Header.ID, c.done(), c.Header.Count, c.Hash[:])
}

// readPosition restores a cursor, without its totals, from what [cursor.typeWithPosition] returned.
func (c *cursor) readPosition(mediaType string) bool {
	var hash []byte
	_, err := fmt.Sscanf(mediaType, positionType, &c.Header.ID, &c.First, &c.Header.Count, &hash)
	return err == nil && copy(c.Hash[:], hash) == len(c.Hash)
}
