package tables

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"graven/internal/engine/ledger"
)

// A chunk can hold the keys that its rows have in the table or in a plain index, as if they were a column. Such a
// vector has the distinct keys as its texts, in ascending order. The key of an index is without the id of the row.

// KeyPlace is the place by which to ask for the keys of an index. Number 0 stands for the keys of the rows.
func KeyPlace(t *Table, index int) int {
	return len(t.Columns) + 1 + slices.IndexFunc(t.Indexes, func(x Index) bool { return x.Number == index })
}

// Version returns the key of row i and the record that wrote it, from a vector of the keys of rows.
func (v *Vector) Version(i int) (key string, seq uint64) { return v.key(i), v.words[i] }

func (v *Vector) key(i int) string { return v.text[v.ends[i]:v.ends[i+1]] }

// search returns the number of keys that are less than key.
func (v *Vector) search(key []byte) int {
	return sort.Search(len(v.ends)-1, func(i int) bool { return v.key(i) >= string(key) })
}

// rowKeys returns the vector of the keys of rows.
func rowKeys(entries []ledger.Entry) *Vector {
	v := &Vector{words: make([]uint64, len(entries)), ends: make([]int, len(entries)+1)}
	var text []byte
	for i := range entries {
		text = append(text, entries[i].Key...)
		v.words[i], v.ends[i+1] = entries[i].Seq, len(text)
	}
	v.text = string(text)
	return v
}

// keysBuilder builds the vector of the keys of an index.
type keysBuilder struct {
	table  *Table
	index  *Index
	prefix []byte // with capacity for a key
	values []any
	list   []keyedRow
}

type keyedRow struct {
	key string
	row int32
}

func (t *Table) newKeysBuilder(x *Index, rows int) *keysBuilder {
	return &keysBuilder{t, x, slices.Grow(t.RowPrefix(x.Number), MaxKey), make([]any, len(t.Columns)), make([]keyedRow, 0, rows)}
}

func (b *keysBuilder) add(i int, row []Member) error {
	if err := b.table.ParseColumns(b.values, b.index.Columns, row); err != nil {
		return err
	}
	if b.index.Sparse && b.table.AnyNull(b.index.Columns, b.values) {
		return nil
	}
	key, err := b.table.AppendValues(b.prefix, b.index.Columns, b.values)
	b.list = append(b.list, keyedRow{string(key), int32(i)})
	return err
}

func (b *keysBuilder) finish() *Vector {
	slices.SortFunc(b.list, func(x, y keyedRow) int { return cmp.Or(strings.Compare(x.key, y.key), int(x.row-y.row)) })
	v := &Vector{ends: []int{0}, rows: make([]int32, len(b.list))}
	var text []byte
	for i, x := range b.list {
		v.rows[i] = x.row
		if i == 0 || x.key != b.list[i-1].key {
			text = append(text, x.key...)
			v.ends, v.starts = append(v.ends, len(text)), append(v.starts, int32(i))
		}
	}
	v.text, v.starts = string(text), append(v.starts, int32(len(b.list)))
	return v
}
