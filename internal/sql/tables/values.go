package tables

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/util/cache"
)

// Values reads the document of a row.
func (t *Table) Values(text []byte) ([]any, error) {
	members, err := t.decodeRow(text)
	if err != nil {
		return nil, err
	}
	row := make([]any, len(members))
	for i, m := range members {
		if !m.There {
			continue
		}
		var err error
		if row[i], err = types.Parse(t.Columns[i].Typ, m.Text); err != nil {
			return nil, sqlstate.New(sqlstate.DataCorrupted, "column %q of table %q: %v", t.Columns[i].Name, t.Name, err)
		}
	}
	return row, nil
}

// Taken is the error for a key that another row has.
func (t *Table) Taken(name string, columns []int, row []any) error {
	err := sqlstate.New(sqlstate.UniqueViolation, "duplicate key value violates unique constraint %q", name).Of(t.Name, name)
	err.Detail = "Key " + t.KeyText(columns, row) + " already exists."
	return err
}

func (t *Table) KeyText(columns []int, row []any) string {
	var values []string
	for _, n := range columns {
		i := t.Place(n)
		values = append(values, types.Format(t.Columns[i].Typ, row[i]))
	}
	return "(" + strings.Join(t.ColumnNames(columns), ", ") + ")=(" + strings.Join(values, ", ") + ")"
}

// Same reports whether two rows have the same values in some columns.
func (t *Table) Same(columns []int, a, b []any) bool {
	for _, n := range columns {
		i := t.Place(n)
		if a[i] == nil || b[i] == nil {
			if a[i] != nil || b[i] != nil {
				return false
			}
			continue
		}
		if types.Cmp(t.Columns[i].Typ, a[i], b[i]) != 0 {
			return false
		}
	}
	return true
}

// KeyOf is the key by which a row is found that has these values in columns that are unique.
func (t *Table) KeyOf(columns []int, row []any) ([]byte, error) {
	if SameSet(columns, t.Primary) {
		return t.RowKey(row, nil)
	}
	for _, x := range t.Indexes {
		if x.Unique && !x.Building && SameSet(columns, x.Columns) {
			return t.AppendValues(t.RowPrefix(x.Number), x.Columns, row)
		}
	}
	return nil, sqlstate.New(sqlstate.BadForeignKey, "there is no unique constraint matching given keys for referenced table %q", t.Name)
}

// Show writes a row as PostgreSQL does in errors.
func (t *Table) Show(row []any) string {
	parts := make([]string, len(row))
	for i, v := range row {
		if parts[i] = "null"; v != nil {
			parts[i] = fmt.Sprintf("%.64s", types.Format(t.Columns[i].Typ, v))
		}
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

// ColumnsOf are the columns that an index sorts by.
func (t *Table) ColumnsOf(index int) []int {
	if index == 0 {
		return t.Primary
	}
	for _, x := range t.Indexes {
		if x.Number == index {
			return x.Columns
		}
	}
	return nil
}

func (t *Table) Unique(number int) bool {
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Number == number && x.Unique })
}

// decoded are rows of all databases of this process as they were read. What a row says follows from its hash and its
// table's definition, so none of them ever gets old.
var decoded = cache.New[rowOf, rowAt](64<<20, func(r rowOf) uint64 { return binary.BigEndian.Uint64(r.value[:]) })

// LimitRowCache sets the memory for decoded rows, which all databases of the process share.
func LimitRowCache(bytes int64) { decoded.SetLimit(bytes) }

type rowOf struct {
	table *Table
	value record.ID
}

// rowAt is a row that belongs under a key.
type rowAt struct {
	members []Member
	key     string // empty: the table has no primary key
}

// Row reads the members of a row. They are shared: nobody changes them.
func (r *Reader) Row(t *Table, it Item) ([]Member, error) {
	if row, ok := t.Remembered(&it); ok {
		return row, nil
	}
	text, err := r.Text(it)
	if err != nil {
		return nil, err
	}
	row, err := t.decodeRow(text)
	if err != nil || it.Own != nil {
		return row, err
	}
	if err := t.newKeyCheck().belongs(it.Key, row); err != nil {
		return nil, err
	}
	t.remember(it.Key, &it.Entry, row)
	return row, nil
}

// Remembered is [Reader.Row] for a row that was read recently; false: it must be read.
func (t *Table) Remembered(it *Item) ([]Member, bool) {
	if it.Own != nil || t.Encrypted() {
		return nil, false
	}
	row, ok := decoded.Get(rowOf{t, it.Entry.Value})
	return row.members, ok && (row.key == "" || row.key == string(it.Key))
}

// remember keeps a row that was checked.
func (t *Table) remember(key []byte, e *ledger.Entry, row []Member) {
	if t.Encrypted() {
		return
	}
	at := rowAt{members: row}
	if len(t.Primary) > 0 {
		at.key = string(key)
	}
	const books = 200 // what the cache itself takes for one
	decoded.Put(rowOf{t, e.Value}, at, int64(e.Size)+int64(24*len(row)+len(at.key)+books))
}

// Each calls do for all rows of a table, which it must not change.
func (r *Reader) Each(t *Table, erased LeaveOut, do func(key []byte, row []any) error) error {
	prefix := t.RowPrefix(0)
	for it, err := range r.Scan(prefix, After(prefix), false) {
		if err != nil {
			return err
		}
		text, err := r.Text(it)
		if by := Erasure(err); by != nil {
			if err = erased(t, &it.Entry, by); err == nil {
				continue
			}
		}
		if err != nil {
			return t.RowError(err)
		}
		row, err := t.Values(text)
		if err == nil {
			err = do(it.Key, row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
