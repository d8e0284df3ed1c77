package tables

// A table that has got values from an encrypted one has a mark, so that an erasure can name it. The mark has the form of
// an entry of an index that no table has, which every reader ignores (docs/format.md §19.8).

import (
	"strings"
)

const copyIndex = 999_999_999

// copyInfix follows the table's number in the key of a mark.
var copyInfix = tablePrefix(copyIndex)

func copyMark(number int64, from *Table) []byte {
	return []byte(tablePrefix(number) + copyInfix + tablePrefix(from.Identity()))
}

func isCopyMark(key string) bool { return strings.HasSuffix(IndexOf(key), " "+copyInfix) }

// HasCopies reports whether a table has ever got values from another one, by [Reader.MarkCopies].
func (r *Reader) HasCopies(t, from *Table) (bool, error) {
	for _, number := range append([]int64{t.Number}, t.Earlier...) {
		if _, there, err := r.Peek(copyMark(number, from)); there || err != nil {
			return there, err
		}
	}
	return false, nil
}

// MarkCopies records that a table gets values from another one.
func (r *Reader) MarkCopies(t, from *Table) error {
	key := copyMark(t.Number, from)
	if _, there, err := r.Peek(key); there || err != nil {
		return err
	}
	err := r.Put(key, nil, false)
	delete(r.Points, string(key)) // two transactions that both put it do not conflict
	return err
}
