package tables

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// IndexEntries is a list of entries of one index, packed into memory without pointers.
type IndexEntries struct {
	prefix int    // length of what all keys of the index begin with
	bytes  []byte // key and value of each entry
	list   []packedEntry
}

type packedEntry struct {
	head       uint64 // the first bytes of the key after the prefix, which decide most comparisons
	at         uint32
	key, value uint16 // lengths, at most MaxKey
}

// NewIndexEntries returns an empty list for an index.
func (t *Table) NewIndexEntries(x *Index) *IndexEntries {
	return &IndexEntries{prefix: len(t.RowPrefix(x.Number))}
}

// Len is the number of entries.
func (l *IndexEntries) Len() int { return len(l.list) }

// Size is about the memory that they take, in bytes.
func (l *IndexEntries) Size() int { return len(l.bytes) + 16*len(l.list) }

// At returns an entry, which must not be changed.
func (l *IndexEntries) At(i int) (key, value []byte) {
	e := l.list[i]
	return l.keyOf(e), l.bytes[e.at+uint32(e.key):][:e.value:e.value]
}

func (l *IndexEntries) keyOf(e packedEntry) []byte { return l.bytes[e.at:][:e.key:e.key] }

// Add copies an entry to the list.
func (l *IndexEntries) Add(key, value []byte) {
	var head [8]byte
	copy(head[:], key[l.prefix:])
	l.list = append(l.list, packedEntry{binary.BigEndian.Uint64(head[:]), uint32(len(l.bytes)), uint16(len(key)), uint16(len(value))})
	l.bytes = append(append(l.bytes, key...), value...)
}

// Append adds the entries of another list. Together they must take less than 4 GiB.
func (l *IndexEntries) Append(more *IndexEntries) {
	if len(l.bytes)+len(more.bytes) > cap(l.bytes) { // doubling copies less than append's own growth
		l.bytes, l.list = slices.Grow(l.bytes, len(l.bytes)), slices.Grow(l.list, len(l.list))
	}
	for _, e := range more.list {
		e.at += uint32(len(l.bytes))
		l.list = append(l.list, e)
	}
	l.bytes = append(l.bytes, more.bytes...)
}

// Sort orders the entries by their keys. It returns the number of the first entry whose key
// equals that of the entry before it, or -1 if all keys differ.
func (l *IndexEntries) Sort() (duplicate int) {
	compare := func(a, b packedEntry) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return bytes.Compare(l.keyOf(a), l.keyOf(b))
	}
	slices.SortFunc(l.list, compare)
	for i := 1; i < len(l.list); i++ {
		if compare(l.list[i-1], l.list[i]) == 0 {
			return i
		}
	}
	return -1
}

// MissingEntries returns the entries that an index on plain columns lacks for some rows. Writers
// have maintained the index since the record began, so only later rows can have their entry.
func (t *Table) MissingEntries(w *ledger.View, x *Index, rows []ledger.Entry, began uint64) (*IndexEntries, error) {
	l, values := t.NewIndexEntries(x), make([]any, len(t.Columns))
	l.list, l.bytes = make([]packedEntry, 0, len(rows)), make([]byte, 0, 32*len(rows))
	room, rowPrefix := slices.Grow(t.RowPrefix(x.Number), MaxKey), len(t.RowPrefix(0))
	err := t.EachRow(w, rows, func(i int, row []Member) error {
		if err := t.ParseColumns(values, x.Columns, row); err != nil {
			return err
		}
		key, value, err := t.appendIndexKey(room, x, values, rows[i].Key[rowPrefix:])
		if err != nil {
			return err
		}
		if rows[i].Seq > began {
			if e, err := w.Get(key); err == nil && e.Value == record.IDOf(value) {
				return nil
			}
		}
		l.Add(key, value)
		return nil
	})
	return l, err
}
