package valueindex

// The rows of the term index (docs/format.md §12.9). A term is a fact of the record alone, so no later rule outdates it.

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/segment"
)

// TermFolder is where the files of the term index are stored, relative to the vault's folder.
const TermFolder = "termindex"

var termKind = &kind{folder: TermFolder, table: "terms/1", newRows: newTermRows}

// The first bytes of terms.
const (
	actorTerm     = 'a'
	classTerm     = 'c'
	dependentTerm = 'd'
	dataKeyTerm   = 'k'
	markerTerm    = 'm'
	tableTerm     = 't'
)

// The byte that follows the class in a classTerm.
const (
	inClear   = 'p'
	encrypted = 'e'
)

// Form says how a value is stored, and whose it is.
type Form byte

// The forms of values.
const (
	Chunked    Form = 'l'
	SmallUsers Form = 'u' // without chunks, and [retain.IsUsers]
	SmallOther Form = 'o'
)

// Term selects the rows whose keys begin with it.
type Term []byte

func appendNamed[T ~string | ~[]byte](dst []byte, kind byte, name T) Term {
	return append(append(append(dst, kind), name...), 0)
}

// ByActor selects the transactions of an actor.
func ByActor(actor string) Term { return appendNamed(nil, actorTerm, actor) }

// InClass selects the transactions that have a value in the blocks of a class.
func InClass(class string) Term { return appendNamed(nil, classTerm, class) }

// ClearInClass is [InClass] for values in clear text.
func ClearInClass(class string) Term { return append(InClass(class), inClear) }

// UnderKey selects the transactions with a value whose op has an enc.
func UnderKey(enc string) Term { return appendNamed(nil, dataKeyTerm, enc) }

// Encrypted selects the transactions with an encrypted value.
func Encrypted() Term { return Term{dataKeyTerm} }

// MarksKeyOf selects the transactions that put the marker of a data key of a class.
func MarksKeyOf(class string) Term { return appendNamed(nil, markerTerm, class) }

// WritesTable selects the transactions that put or delete a row or an index entry of a table.
func WritesTable(number int64) Term {
	return binary.BigEndian.AppendUint64(Term{tableTerm}, uint64(number))
}

// Dependent selects the transactions with a value whose rules can come from another record, or from a delete.
func Dependent() Term { return Term{dependentTerm} }

var (
	actorField    = []byte(`,"actor":"`)
	idField       = []byte(`,"id":"`)
	classField    = []byte(`,"class":"`)
	sqlSpace      = []byte(`,"space":"73"`)
	keyField      = []byte(`,"key":"`)
	chunksField   = []byte(`,"chunks":"`)
	key64Field    = []byte(`,"key64":"`)
	lanePrefix    = []byte(retain.LanePrefix)
	lanePrefix64  = base64.StdEncoding.AppendEncode(nil, lanePrefix[:3])
	typeField     = []byte(`,"type":"`)
	markerKeyText = []byte(retain.MarkerPrefix)
	markerOp      = []byte(`{"op":"put","space":"00","key":"` + retain.MarkerPrefix)
	prevField     = []byte(`,"prev":`)
)

// termRows implements runRows.
type termRows struct {
	defaultClass []byte
	records      map[string]*[]uint64 // of each term, ascending; nil after sort
	markers      map[string]opFacts   // by the text of the op without its links; nil after sort
	key          []byte               // a buffer

	terms []string // after sort
	rows  []termRow
}

type termRow struct {
	term int
	seq  uint64
}

func newTermRows(g *record.Genesis) runRows {
	return &termRows{defaultClass: []byte(g.Class), records: map[string]*[]uint64{}, markers: map[string]opFacts{}}
}

// note adds a row. term may be in the buffer.
func (r *termRows) note(term Term, seq uint64) {
	r.key = term[:0]
	switch records := r.records[string(term)]; {
	case records == nil:
		r.records[string(term)] = &[]uint64{seq}
	case (*records)[len(*records)-1] != seq:
		*records = append(*records, seq)
	}
}

func (r *termRows) add(seq uint64, line []byte, ops [][]byte) error {
	if !bytes.HasPrefix(line, txFrame) {
		return nil
	}
	if err := r.addTransaction(seq, line, ops); err != nil {
		return fmt.Errorf("record %d: %w", seq, err)
	}
	return nil
}

func (r *termRows) addTransaction(seq uint64, line []byte, ops [][]byte) error {
	_, rest, _ := bytes.Cut(line, actorField)
	actor, rest := cutString(rest)
	_, rest = cutField(rest, idField)
	class, _ := cutField(rest, classField)
	if class == nil {
		class = r.defaultClass
	}
	r.note(appendNamed(r.key, actorTerm, actor), seq)
	var last opFacts
	var deletes, explains bool
	for i, text := range ops {
		op, err := r.factsOf(text)
		if err != nil {
			return err
		}
		deletes = deletes || op.deletes
		explains = explains || op.explains
		if i == 0 || !op.hasTermsOf(&last) { // the ops of a bulk load are all alike
			r.addOp(seq, class, &op)
		}
		last = op
	}
	if deletes && explains {
		r.note(append(r.key, dependentTerm), seq)
	}
	return nil
}

func (r *termRows) addOp(seq uint64, class []byte, op *opFacts) {
	switch {
	case op.form == 0:
	case len(op.enc) == 0:
		r.note(append(appendNamed(r.key, classTerm, class), inClear, byte(op.form)), seq)
	default:
		r.note(append(appendNamed(r.key, classTerm, class), encrypted, byte(op.form)), seq)
		r.note(append(append(appendNamed(r.key, dataKeyTerm, op.enc), byte(op.form)), class...), seq)
	}
	if op.table > 0 {
		r.note(binary.BigEndian.AppendUint64(append(r.key, tableTerm), uint64(op.table)), seq)
	}
	if op.marks != "" {
		r.note(appendNamed(r.key, markerTerm, op.marks), seq)
	}
	if op.dependent {
		r.note(append(r.key, dependentTerm), seq)
	}
}

// opFacts is what the terms take from one op.
type opFacts struct {
	form      Form // 0 if it has no value
	enc       []byte
	table     int64  // below 1 if it writes to none
	marks     string // the class of the data key whose marker it puts
	dependent bool
	deletes   bool
	explains  bool // it is a companion of all writes in its transaction
}

func (f *opFacts) hasTermsOf(other *opFacts) bool {
	return f.form == other.form && f.table == other.table && f.marks == other.marks && f.dependent == other.dependent && bytes.Equal(f.enc, other.enc)
}

// factsOf parses the marker of each data key only once. A load for many data subjects repeats them in every transaction.
func (r *termRows) factsOf(text []byte) (opFacts, error) {
	if !bytes.HasPrefix(text, markerOp) {
		return factsOf(text)
	}
	unlinked, _, _ := bytes.Cut(text, prevField)
	f, known := r.markers[string(unlinked)]
	if known {
		return f, nil
	}
	f, err := parsedFactsOf(text)
	if err == nil {
		r.markers[string(unlinked)] = f
	}
	return f, err
}

// factsOf steps through the bytes of the ops that loads consist of, and parses all others.
func factsOf(text []byte) (opFacts, error) {
	f := opFacts{form: SmallUsers}
	rest, appends := bytes.CutPrefix(text, appendOp)
	if !appends {
		var puts, inSQL bool
		rest, puts = bytes.CutPrefix(text, putOp)
		rest, inSQL = bytes.CutPrefix(rest, sqlSpace)
		var key []byte
		if key, rest = cutKey(rest, inSQL); !puts || key == nil || bytes.HasPrefix(key, lanePrefix) {
			return parsedFactsOf(text)
		}
		if inSQL {
			f.form = SmallOther
			f.table, _ = retain.TableOf(&record.Op{Space: record.SpaceSQL, Key: key})
		}
	}
	rest = rest[min(len(rest), len(valueField)+2*len(record.ID{})+len(sizeField)):]
	for len(rest) > 0 && '0' <= rest[0] && rest[0] <= '9' {
		rest = rest[1:]
	}
	mediaType, rest := cutField(rest, typeField)
	if string(mediaType) == retain.FileMetaType || record.IsAuthorshipType(string(mediaType)) {
		return parsedFactsOf(text)
	}
	chunks, rest := cutField(rest, chunksField)
	if chunks != nil {
		f.form = Chunked
	}
	f.enc, _ = cutField(rest, encField)
	return f, nil
}

// cutKey is cutField for a key. One in base64 that cannot be a lane's comes out empty, unless whole is set.
func cutKey(line []byte, whole bool) (key, rest []byte) {
	encoded, rest := cutField(line, key64Field)
	if encoded == nil {
		return cutField(line, keyField)
	}
	if !whole && !bytes.HasPrefix(encoded, lanePrefix64) {
		return []byte{}, rest
	}
	key, _ = base64.StdEncoding.AppendDecode(nil, encoded) // the log's keys are well-formed
	return key, rest
}

// cutField returns the string of a field if a line begins with that, and else nil. name ends with a quotation mark.
func cutField(line, name []byte) (text, rest []byte) {
	if !bytes.HasPrefix(line, name) {
		return nil, line
	}
	return cutString(line[len(name):])
}

func parsedFactsOf(text []byte) (f opFacts, err error) {
	op, err := record.ParseOp(text)
	if err != nil || op.Kind == record.OpIf {
		return f, err
	}
	f.table, _ = retain.TableOf(&op)
	if f.deletes = op.Kind == record.OpDelete; f.deletes {
		return f, nil
	}
	switch {
	case op.Chunks != nil:
		f.form = Chunked
	case retain.IsUsers(&op):
		f.form = SmallUsers
	default:
		f.form = SmallOther
	}
	f.enc = []byte(op.Enc)
	f.dependent = retain.IsDependent(&op)
	f.explains = retain.KindOf(&op) == retain.Reason || retain.KindOf(&op) == retain.LaneOrigin
	if retain.IsFact(&op) && bytes.HasPrefix(op.Key, markerKeyText) {
		if key, malformed := retain.ParseMarker(string(op.Key)); malformed == nil {
			f.marks = key.Class
		}
	}
	return f, nil
}

// cutString splits a line after the JSON string whose opening quotation mark was just before it.
func cutString(line []byte) (text, rest []byte) {
	text, rest, _ = bytes.Cut(line, []byte{'"'})
	if bytes.IndexByte(text, '\\') < 0 {
		return text, rest
	}
	end := 0
	for ; end < len(line) && line[end] != '"'; end++ {
		if line[end] == '\\' {
			end++
		}
	}
	end = min(end+1, len(line))
	var decoded string
	_ = json.Unmarshal(append([]byte{'"'}, line[:end]...), &decoded) // the log's strings are well-formed
	return []byte(decoded), line[end:]
}

func (r *termRows) sort() {
	r.terms = slices.Sorted(maps.Keys(r.records))
	for i, term := range r.terms {
		for _, seq := range slices.Backward(*r.records[term]) {
			r.rows = append(r.rows, termRow{i, seq})
		}
	}
	r.records, r.markers = nil, nil
}

func (r *termRows) len() int        { return len(r.rows) }
func (r *termRows) keys() uint64    { return uint64(len(r.terms)) }
func (r *termRows) footer() Summary { return Summary{} }

func (r *termRows) at(i int, buffer []byte) segment.Row {
	return segment.Row{Key: append(buffer, r.terms[r.rows[i].term]...), Seq: r.rows[i].seq}
}
