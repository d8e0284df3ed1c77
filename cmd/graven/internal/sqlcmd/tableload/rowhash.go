package tableload

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql"
)

// digestVersion begins each digest. It changes when equal rows would get another hash.
const digestVersion = "v1:"

// rowHash hashes a sequence of rows twice: with the columns' names, and with their positions in the table. Rows are
// the same if either hash is, so that neither renaming a column nor dropping another one makes loaded rows look new.
//
// For each column that has a value, in the order of the labels, a hash takes the label and the value, each with its
// length in four bytes. Four zero bytes end the row. Numbers are taken without the zeros that end their fraction.
type rowHash struct {
	ways [2]labelledHash
	rows int64
	buf  []byte
}

type labelledHash struct {
	state  hash.Hash
	fields []hashedField
}

type hashedField struct {
	label  string
	value  int // its index in a row
	number bool
}

func newRowHash(columns []*column) *rowHash {
	h := &rowHash{}
	for w := range h.ways {
		way := &h.ways[w]
		for i, c := range columns {
			way.fields = append(way.fields, hashedField{[]string{c.name, strconv.Itoa(c.position)}[w], i, isNumber(c.typ)})
		}
		slices.SortFunc(way.fields, func(a, b hashedField) int { return strings.Compare(a.label, b.label) })
		way.state = sha256.New()
	}
	return h
}

// add hashes a row, and returns about how many bytes it has.
func (h *rowHash) add(row sql.CopyRow) int {
	for _, way := range h.ways {
		h.buf = h.buf[:0]
		for _, f := range way.fields {
			v := row.Values[f.value]
			if v == nil {
				continue
			}
			text := *v
			if f.number && strings.Contains(text, ".") && !strings.ContainsAny(text, "eE") {
				text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
			}
			h.buf = append(binary.BigEndian.AppendUint32(h.buf, uint32(len(f.label))), f.label...)
			h.buf = append(binary.BigEndian.AppendUint32(h.buf, uint32(len(text))), text...)
		}
		h.buf = append(h.buf, 0, 0, 0, 0)
		way.state.Write(h.buf)
	}
	h.rows++
	return len(h.buf)
}

func (h *rowHash) sum() string {
	return digestVersion + hex.EncodeToString(h.ways[0].state.Sum(nil)) + "/" + hex.EncodeToString(h.ways[1].state.Sum(nil))
}

func (h *rowHash) matches(digest string) bool { return sameRows(h.sum(), digest) }

// sameRows reports whether two digests are of the same rows.
func sameRows(a, b string) bool {
	aNames, aPositions, _ := strings.Cut(a, "/")
	bNames, bPositions, _ := strings.Cut(b, "/")
	return aNames == bNames || aPositions == bPositions
}
