package layout

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"graven/internal/format/csvcell"
	"graven/internal/format/record"
	"graven/internal/oversight/pack"
)

// The kinds of entries.
const (
	KindKey     = "key"     // a version of a key
	KindKeyless = "keyless" // a value that was appended without a key
	KindTable   = "table"   // a version of a table's definition
	KindRow     = "row"     // a version of a row
	KindHold    = "hold"    // the placing or the release of a legal hold

	// Since version 2.

	KindObjectMeta   = "s3-metadata"
	KindObjectDelete = "s3-delete" // of one version
	KindObjectHold   = "s3-hold"
	KindLock         = "lock"
	KindCustody      = "custody"
	KindLane         = "lane" // a receipt, or the resolution of a conflict
	KindReason       = "reason"
	KindUnknown      = "unknown" // it is always omitted

	// Since version 3.

	KindObjectTags = "s3-tags" // that were set after the put

	// Since version 6.

	KindClaimedActor = "claimed-actor"
)

// Why an op is left out.
const (
	OtherDate    = "outside the dates"
	OtherSubject = "not the data subject's"
	UnknownKind  = "unknown kind"
)

// Entry is one line of the audit trail, or of the list of what is left out.
type Entry struct {
	Place
	Time, Actor string
	Op          *record.Op
	Selected
	Remarks
	Row     string // the primary key of a row, as text
	Version int    // of the format

	Latest   bool   // it is the newest version of its key at the position; only for Selected.Tracked
	File     string // empty for a delete and for an erased value
	ValueKey string // of an encrypted value that has a file; for a shared batch, the name of the file with that key
	Stamped  string // the time of the first time stamp, if there is an evidence record
	Erased   uint64 // the record that erased the value
	Lost     uint64 // the record that wrote off its data key

	Empty EmptyLines // of a shared batch that has a file
}

// NewEntry returns what the log alone says of a selected op.
func NewEntry(version int, part uint64, r *Record, op *Op, s Selected) *Entry {
	e := &Entry{Place: Place{part, r.Seq, op.Number}, Time: r.Parsed.Time.Format(pack.TimeLayout), Actor: r.Tx().Actor, Op: &op.Op, Selected: s, Version: version}
	if s.Kind == KindRow {
		e.Row = s.Table.primaryKey(op.Key)
	}
	return e
}

// Label returns what the name of the entry's file hints at.
func (e *Entry) Label() string {
	if e.Table != nil {
		return e.Table.Name
	}
	return string(e.Op.Key)
}

func (e *Entry) count(c *pack.Counts) {
	add := func(n *uint64, is bool) {
		if is {
			*n++
		}
	}
	if e.Omitted != "" {
		c.Omitted++
		return
	}
	c.Entries++
	add(&c.Keys, e.Kind == KindKey && e.Latest)
	add(&c.Values, e.File != "")
	add(&c.Erased, e.Erased != 0)
	add(&c.Lost, e.Lost != 0)
	add(&c.Stamped, e.Stamped != "")
}

const columnNames = "record,op,time,actor,action,kind,table,row,key,version,latest,sha256,size,type,class,file,stamped,evidence,stored,value_key,erased,author,lane,reason,lost,claimed_actor,omitted"

var columns = strings.Split(columnNames, ",")

// How many of the columns trail.csv can have.
const (
	BasicColumns  = 21
	RemarkColumns = 24 // with the author, the lane and the reason
	LossColumns   = 25 // also with Entry.Lost
	AllColumns    = 26 // in version 6, which has the claimed actor
)

// Header returns the first line of trail.csv.
func Header(width int) []byte { return []byte(strings.Join(columns[:width], ",") + "\n") }

// A cell is absent if its text is empty.
type cell struct {
	text string
	bare bool // a number or a boolean
}

func number(n uint64, present bool) cell {
	if !present {
		return cell{}
	}
	return cell{strconv.FormatUint(n, 10), true}
}

func text(s string) cell { return cell{text: s} }

// cells returns the entry's cells in the order of the columns.
func (e *Entry) cells() [AllColumns + 1]cell {
	var table, latest, sum, evidence, stored cell
	if e.Table != nil {
		table = text(e.Table.Name)
	}
	if e.Tracked {
		latest = cell{strconv.FormatBool(e.Latest), true}
	}
	if e.Op.HasValue() {
		sum = text(e.Op.Value.Hex())
	}
	if e.Stamped != "" {
		evidence = text(e.Evidence())
	}
	if e.ValueKey != "" {
		stored = text(e.Stored())
	}
	action := e.Op.Kind.String()
	if e.Kind == KindObjectDelete { // the put of a version's name deletes that version
		action = map[bool]string{true: "delete", false: "restore"}[e.Op.HasValue()]
	}
	cells := [...]cell{
		number(e.Record, true), number(e.Place.Op, true), text(e.Time), text(e.Actor), text(action), text(e.Kind),
		table, text(e.Row), text(KeyText(e.Op.Key)), number(e.Op.N, e.Op.N > 0), latest,
		sum, number(e.Op.Size, e.Op.HasValue()), text(e.Op.Type), text(e.Class),
		text(e.File), text(e.Stamped), evidence, stored, text(e.ValueKey), number(e.Erased, e.Erased > 0),
		text(e.Author), text(e.Lane), text(e.Reason), number(e.Lost, e.Lost > 0), text(e.ClaimedActor), text(e.Omitted),
	}
	if e.Omitted != "" { // nothing about the value, which may be another person's
		clear(cells[slices.Index(columns, "sha256") : len(cells)-1])
	}
	return cells
}

// Lines returns the entry's lines of trail.csv and trail.jsonl, each with its line feed. An omitted op uses only the second.
func (e *Entry) Lines(width int) (csv, jsonl []byte) {
	return e.AppendLines(nil, nil, width)
}

// AppendLines appends what [Entry.Lines] returns.
func (e *Entry) AppendLines(csv, jsonl []byte, width int) ([]byte, []byte) {
	jsonl = append(jsonl, '{')
	kind := textIn(e.Version)
	for i, c := range e.cells() {
		if i > 0 && i < width {
			csv = append(csv, ',')
		}
		if c.text == "" {
			continue
		}
		if i > 0 {
			jsonl = append(jsonl, ',')
		}
		plain := c.bare || isPlain(c.text)
		if i < width && (c.bare || plain && kind == csvcell.Typed) {
			csv = append(csv, c.text...)
		} else if i < width {
			csv = kind.Append(csv, c.text)
		}
		jsonl = append(append(append(jsonl, '"'), columns[i]...), `":`...)
		switch {
		case c.bare:
			jsonl = append(jsonl, c.text...)
		case plain:
			jsonl = append(append(append(jsonl, '"'), c.text...), '"')
		default:
			jsonl = record.AppendString(jsonl, c.text)
		}
	}
	return append(csv, '\n'), append(jsonl, "}\n"...)
}

var plainBytes = func() (plain [256]bool) {
	for c := ' '; c <= '~'; c++ {
		plain[c] = !strings.ContainsRune(`",;\`, c)
	}
	return plain
}()

// isPlain reports whether a text, which is not empty, surely needs no escape in CSV and JSON, and is no formula.
func isPlain(s string) bool {
	for i := range len(s) {
		if !plainBytes[s[i]] {
			return false
		}
	}
	return isAlphanumeric(s[0])
}

// KeyText returns a key as the trail spells it: as it is, or as "b64:" and its base64.
func KeyText(key []byte) string {
	if s := string(key); utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl) && !strings.HasPrefix(s, "b64:") {
		return s
	}
	return "b64:" + base64.StdEncoding.EncodeToString(key)
}

// PageScript returns the script that lists a part for index.html, from the part's lines of trail.jsonl.
func PageScript(part uint64, lines [][]byte) []byte {
	size := 64
	for _, line := range lines {
		size += len(line) + 1
	}
	file := fmt.Appendf(make([]byte, 0, size), "gravenPage(%d,[\n", part)
	for _, line := range lines {
		file = append(append(file, bytes.TrimSuffix(line, []byte("\n"))...), ",\n"...)
	}
	return append(file, "]);\n"...)
}

// IndexScript returns the script that gives index.html the report, and the number of entries in each part.
func IndexScript(r *pack.Report, entries []uint64) []byte {
	file := append(record.AppendString([]byte("gravenIndex("), string(r.Summary())), ",["...)
	for i, n := range entries {
		if i > 0 {
			file = append(file, ',')
		}
		file = strconv.AppendUint(file, n, 10)
	}
	return append(file, "]);\n"...)
}
