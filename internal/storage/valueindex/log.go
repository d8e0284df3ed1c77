package valueindex

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/segment"
)

// Log is a vault's log. All that it returns must be verified.
type Log interface {
	// Size is the number of records. The last one is a commit line.
	Size() uint64
	Record(seq uint64) ([]byte, error)
	// Groups calls each for the groups of the records [from, to), with their lines before the commit line. It returns
	// the first error of each.
	Groups(from, to uint64, each func(first uint64, lines [][]byte) error) error
	Artifact(id record.ID) ([]byte, error)
}

// errStop ends a walk through the log early.
var errStop = errors.New("valueindex: stopped")

// Op lines are canonical JSON, in which a quotation mark inside a string is always escaped. So these literals can only
// match the structure of a line, and a byte search replaces a parser.
var (
	txFrame    = []byte(`{"v":1,"kind":"tx",`)
	inlineOps  = []byte(`,"ops":[`)
	putOp      = []byte(`{"op":"put"`)
	appendOp   = []byte(`{"op":"append"`)
	valueField = []byte(`,"value":"sha256:`)
	sizeField  = []byte(`","size":`)
	encField   = []byte(`,"enc":"`)
)

// OpLines returns the op lines of a record, and none if it is not a transaction. artifact returns the verified
// artifact of a wide transaction.
func OpLines(line []byte, artifact func(*record.Wide) ([]byte, error)) ([][]byte, error) {
	if !bytes.HasPrefix(line, txFrame) {
		return nil, nil
	}
	if bytes.Contains(line, inlineOps) {
		return record.InlineOps(line)
	}
	rec, err := record.Parse(line)
	if err != nil {
		return nil, err
	}
	b, err := artifact(rec.Body.(*record.Tx).Wide)
	if err != nil {
		return nil, err
	}
	return record.WideOps(b)
}

func opLinesIn(log Log, seq uint64, line []byte) ([][]byte, error) {
	ops, err := OpLines(line, func(w *record.Wide) ([]byte, error) { return log.Artifact(w.Lines) })
	if err != nil {
		return nil, fmt.Errorf("op lines of record %d: %w", seq, err)
	}
	return ops, nil
}

// value is what a put or an append says about its value.
type value struct {
	hex       []byte // the 64 digits of its id
	size      uint64
	encrypted bool
}

// valueOf reads the value of an op line. ok is false if the op has none.
func valueOf(op []byte) (v value, ok bool) {
	if !bytes.HasPrefix(op, putOp) && !bytes.HasPrefix(op, appendOp) {
		return v, false
	}
	const digits = 2 * len(record.ID{})
	_, rest, _ := bytes.Cut(op, valueField)
	if len(rest) < digits+len(sizeField) {
		return v, false
	}
	v.hex, rest = rest[:digits], rest[digits+len(sizeField):]
	for ; len(rest) > 0 && '0' <= rest[0] && rest[0] <= '9'; rest = rest[1:] {
		v.size = v.size*10 + uint64(rest[0]-'0')
	}
	v.encrypted = bytes.Contains(rest, encField)
	return v, true
}

// Summary describes the values of all puts and appends in a range of records.
type Summary struct {
	Encrypted uint64 // how many are encrypted
	Largest   uint64 // the size of the largest, in bytes as stored
}

func (s *Summary) add(other Summary) {
	s.Encrypted += other.Encrypted
	s.Largest = max(s.Largest, other.Largest)
}

func (s *Summary) count(v value) {
	if s.Largest = max(s.Largest, v.size); v.encrypted {
		s.Encrypted++
	}
}

// key is the key of a row, as a big-endian number of keySize bytes. The first byte is its kind.
type key uint64

const (
	keySize     = 7
	keyBits     = 8 * (keySize - 1)
	idKind      = key('v') << keyBits
	encSizeKind = key('e') << keyBits
)

// idKey is the key of an id, given in hex digits.
func idKey(digits []byte) key {
	var b [8]byte
	_, _ = hex.Decode(b[2:], digits[:keyBits/4]) // the log's ids are well-formed
	return idKind | key(binary.BigEndian.Uint64(b[:]))
}

func encSizeKey(size uint64) key { return encSizeKind | key(size%(1<<keyBits)) }

func (k key) appendTo(dst []byte) []byte {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(k))
	return append(dst, b[8-keySize:]...)
}

// row says that record seq may have a value with this key.
type row struct {
	key key
	seq uint64
}

// valueRows implements runRows.
type valueRows struct {
	rows    []row // after sort, in the order of a file and without duplicates
	summary Summary
}

func newValueRows(g *record.Genesis) runRows {
	const usualOps = 1 << 14
	return &valueRows{rows: make([]row, 0, min(g.RunOps, usualOps)*5/4)} // a run ends some way past its limit
}

func (r *valueRows) sort()           { r.rows = slices.Compact(sortRows(r.rows)) }
func (r *valueRows) len() int        { return len(r.rows) }
func (r *valueRows) footer() Summary { return r.summary }

func (r *valueRows) at(i int, buffer []byte) segment.Row {
	return segment.Row{Key: r.rows[i].key.appendTo(buffer), Seq: r.rows[i].seq}
}

func (r *valueRows) keys() (keys uint64) {
	for i, row := range r.rows {
		if i == 0 || row.key != r.rows[i-1].key {
			keys++
		}
	}
	return keys
}

// sortRows returns rows in the order of a file. It first distributes them over buckets by their kind and the first bits
// of their ids, which leaves only a few to sort in each.
func sortRows(rows []row) []row {
	width := bits.Len(uint(len(rows) / 2))
	bucket := func(r row) key {
		if r.key < idKind {
			return 0
		}
		return 1 + (r.key-idKind)>>(keyBits-width)
	}
	ends := make([]uint32, 1<<width+2)
	for _, r := range rows {
		ends[bucket(r)+1]++
	}
	for b := 1; b < len(ends); b++ {
		ends[b] += ends[b-1]
	}
	sorted := make([]row, len(rows))
	for _, r := range rows {
		next := &ends[bucket(r)]
		sorted[*next] = r
		*next++
	}
	from := uint32(0)
	for _, to := range ends {
		if to-from > 1 {
			slices.SortFunc(sorted[from:to], func(a, b row) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(b.seq, a.seq)) })
		}
		from = to
	}
	return sorted
}

func (r *valueRows) add(seq uint64, _ []byte, ops [][]byte) error {
	for _, op := range ops {
		v, ok := valueOf(op)
		if !ok {
			continue
		}
		r.summary.count(v)
		r.rows = append(r.rows, row{idKey(v.hex), seq})
		if v.encrypted {
			r.rows = append(r.rows, row{encSizeKey(v.size), seq})
		}
	}
	return nil
}
