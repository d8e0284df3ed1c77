package catalogue

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/segment"
)

// Entry is a block record and its place in the log.
type Entry struct {
	Seq uint64
	record.Block
}

// Equals reports whether two entries say the same.
func (e Entry) Equals(other Entry) bool {
	sameNumber := e.Number == other.Number || e.Number != nil && other.Number != nil && *e.Number == *other.Number
	e.Number, other.Number = nil, nil
	return sameNumber && e == other
}

// The first byte of a key says what its row is about. A file has them in this order.
const (
	rowChunks   = 'c' // the id of a chunk block: its record, and how many chunk blocks precede it
	rowNumbered = 'n' // the class and number of a block: its record, and its count
	rowRecord   = 'r' // the seq of a block record: its fields
	rowTotals   = 't' // a class: its [ClassTotals] from record 0 to the end of the file
)

var errRow = errors.New("a row of the catalogue is malformed")

func chunksKey(id record.ID) []byte { return append([]byte{rowChunks}, id[:]...) }

func numberedKey(class string, number uint64) []byte {
	key := append([]byte{rowNumbered}, class...)
	return binary.BigEndian.AppendUint64(append(key, 0), number)
}

func recordKey(seq uint64) []byte { return binary.BigEndian.AppendUint64([]byte{rowRecord}, seq) }

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// readNumbers reads what appendNumbers writes, and returns the bytes that follow.
func readNumbers(value []byte, numbers ...*uint64) ([]byte, error) {
	for _, n := range numbers {
		var used int
		if *n, used = binary.Uvarint(value); used <= 0 {
			return nil, errRow
		}
		value = value[used:]
	}
	return value, nil
}

func recordRow(e Entry) segment.Row {
	place := uint64(0)
	if e.Number != nil {
		place = *e.Number + 1
	}
	value := append(appendNumbers(nil, place, e.Size, e.Count), e.ID[:]...)
	return segment.Row{Key: recordKey(e.Seq), Seq: e.Seq, Value: append(value, e.Class...)}
}

func parseRecord(row segment.Row) (Entry, error) {
	e := Entry{Seq: row.Seq}
	var place uint64
	rest, err := readNumbers(row.Value, &place, &e.Size, &e.Count)
	if err != nil || len(rest) <= len(e.ID) {
		return Entry{}, errRow
	}
	if place > 0 {
		e.Number = new(place - 1)
	}
	e.Class = string(rest[copy(e.ID[:], rest):])
	return e, nil
}

// ClassTotals sums up the sealed blocks of one class.
type ClassTotals struct {
	Numbered  uint64 // blocks with a number; these are 0 to Numbered-1
	Artifacts uint64 // in those blocks
	Chunks    uint64 // chunk blocks
	Bytes     uint64 // of the blocks of both kinds
}

// Totals has an element for each class that has a sealed block.
type Totals map[string]ClassTotals

// Chunks returns the number of chunk blocks.
func (t Totals) Chunks() (n uint64) {
	for _, class := range t {
		n += class.Chunks
	}
	return n
}

func (t Totals) add(b record.Block) {
	class := t[b.Class]
	class.Bytes += b.Size
	if b.Number == nil {
		class.Chunks++
	} else {
		class.Numbered++
		class.Artifacts += b.Count
	}
	t[b.Class] = class
}

// remove undoes add.
func (t Totals) remove(b record.Block) {
	class := t[b.Class]
	class.Bytes -= b.Size
	if b.Number == nil {
		class.Chunks--
	} else {
		class.Numbered--
		class.Artifacts -= b.Count
	}
	t[b.Class] = class
	if class == (ClassTotals{}) {
		delete(t, b.Class)
	}
}

func (t Totals) rows() (rows []segment.Row) {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		c := t[name]
		rows = append(rows, segment.Row{Key: append([]byte{rowTotals}, name...), Value: appendNumbers(nil, c.Numbered, c.Artifacts, c.Chunks, c.Bytes)})
	}
	return rows
}

func readTotals(r *segment.Reader) (Totals, error) {
	t, it := Totals{}, r.Iter()
	for ok := it.Seek([]byte{rowTotals}, newest); ok; ok = it.Next() {
		var c ClassTotals
		if _, err := readNumbers(it.Row().Value, &c.Numbered, &c.Artifacts, &c.Chunks, &c.Bytes); err != nil {
			return nil, err
		}
		t[string(it.Row().Key[1:])] = c
	}
	return t, it.Err()
}

// ErrIrregular means that the log records a block twice, or the blocks of a class out of order. Graven writes no such log,
// and the catalogue does not cover one.
var ErrIrregular = errors.New("the block records are not in their regular order")

// rowsOf returns the rows of consecutive block records, unsorted and without totals. It adds the blocks to totals.
func rowsOf(entries []Entry, totals Totals) ([]segment.Row, error) {
	rows := make([]segment.Row, 0, 2*len(entries))
	chunks := totals.Chunks()
	for _, e := range entries {
		switch {
		case e.Number == nil:
			rows = append(rows, segment.Row{Key: chunksKey(e.ID), Seq: e.Seq, Value: appendNumbers(nil, chunks)})
			chunks++
		case *e.Number == totals[e.Class].Numbered:
			rows = append(rows, segment.Row{Key: numberedKey(e.Class, *e.Number), Seq: e.Seq, Value: appendNumbers(nil, e.Count)})
		default:
			return nil, fmt.Errorf("%w: record %d has block %d of class %s", ErrIrregular, e.Seq, *e.Number, e.Class)
		}
		rows = append(rows, recordRow(e))
		totals.add(e.Block)
	}
	return rows, nil
}
