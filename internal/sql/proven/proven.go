// Package proven verifies rows that somebody else read with SQL: that these are all rows of a table within a range of
// its primary key, at one position of the ledger, with the names and types that the table had there. It needs the
// log's key, and neither a store nor a network.
//
// The file, which the SQL function graven_prove makes, is text:
//
//	graven-rows 1
//	table {"table":5,"name":"orders",…}     the table's document
//	row {"id":"1","name":"pears"}           the document of each row, in the order of keys
//	schema <bytes>                          that many follow: the proof that the table has this document
//	<proof file>
//	rows <bytes>                            the proof that these are all rows of the range
//	<proof file>
//
// Both proofs are lists (docs/format.md, section 10) of the space of SQL, under one checkpoint and one commit. The rows
// of an encrypted table are in version 2 of the file: see [MagicEncrypted]. Version 3 is for rows that changed again
// before their commit: see [MagicWithin].
package proven

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"time"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/sql/types"
)

// Magic begins a file.
const Magic = "graven-rows 1\n"

// ErrRows: the file is none of this kind, or its parts do not belong together.
var ErrRows = errors.New("the rows are not proven")

// Column is a column of the table, as the table had it.
type Column struct{ Name, Type string }

// Rows are what a verified file proves.
type Rows struct {
	Table   string
	Columns []Column
	Rows    [][]*string // in the order of the primary key; nil is NULL
	// From and To are the ends of the range, as keys of the primary key stand in the ledger; empty: all from there on.
	From, To string
	// Between is the same range as conditions on the primary key: "id >= 1 AND id < 5". Empty: the whole table.
	Between string
	// At is the position: the last record that counts, 0: the newest under the checkpoint.
	At uint64
	// Time is when the newest group of records was committed that counts, by the log's clock.
	Time       time.Time
	Checkpoint proof.Checkpoint
	// Within reports that the log's links between versions lead from a later commit back to At. Time is that commit's.
	Within bool
}

// Make writes a file. The proofs must be of the same view.
func Make(table []byte, rows [][]byte, schema, list []byte) []byte {
	b := []byte(Magic)
	b = fmt.Appendf(b, "table %s\n", table)
	for _, r := range rows {
		b = fmt.Appendf(b, "row %s\n", r)
	}
	b = fmt.Appendf(b, "schema %d\n%s", len(schema), schema)
	return fmt.Appendf(b, "rows %d\n%s", len(list), list)
}

func wrong(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrRows}, args...)...)
}

// file is the part of a file that has not been read yet.
type file struct {
	verifier   *proof.Verifier
	rest       []byte
	checkpoint *proof.Checkpoint // of the proofs so far
}

func (f *file) take(word string) ([]byte, bool) {
	line, more, ended := bytes.Cut(f.rest, []byte("\n"))
	text, is := bytes.CutPrefix(line, []byte(word+" "))
	if is && ended {
		f.rest = more
	}
	return text, is && ended
}

var errMoments = wrong("the table definition and the rows were proven at different points in the log")

// proof verifies the next proof, which must have the checkpoint of the earlier ones.
func (f *file) proof(word string) (*proof.Result, error) {
	length, ok := f.take(word)
	n, err := strconv.Atoi(string(length))
	if !ok || err != nil || n < 0 || n > len(f.rest) || strconv.Itoa(n) != string(length) {
		return nil, wrong("a line %q with a length is missing", word)
	}
	r, err := f.verifier.Verify(f.rest[:n])
	if err != nil {
		return nil, fmt.Errorf("the proof of %s: %w", word, err)
	}
	if f.checkpoint != nil && *f.checkpoint != r.Checkpoint() {
		return nil, errMoments
	}
	f.rest, f.checkpoint = f.rest[n:], new(r.Checkpoint())
	return r, nil
}

func (f *file) listed(word string) (l proof.Listed, commit proof.Commit, err error) {
	r, err := f.proof(word)
	if err != nil {
		return l, commit, err
	}
	l, ok := r.Claim().(proof.Listed)
	if !ok || l.Subject.Space != record.SpaceSQL || l.More || l.Subject.Limit != 0 || l.Subject.Reverse || l.Subject.Compact || l.Subject.Prefix != nil {
		return l, commit, wrong("the proof of %s has the unexpected subject %s", word, r.Subject())
	}
	commit, _ = r.Commit()
	return l, commit, nil
}

// atCommit verifies the proofs of versions 1 and 2.
func (f *file) atCommit() (schema []proof.Present, list proof.Listed, commit proof.Commit, err error) {
	table, first, err := f.listed("schema")
	if err == nil {
		list, commit, err = f.listed("rows")
	}
	if err == nil && (first != commit || table.At != list.At || !table.Subject.Time.Equal(list.Subject.Time)) {
		err = errMoments
	}
	list.At = min(list.At, commit.Seq) // a list proves nothing about the records after its commit
	return table.Entries, list, commit, err
}

// Verify checks a file. Errors wrap ErrRows or are those of package proof.
func Verify(v *proof.Verifier, text []byte) (*Rows, error) {
	if !IsRows(text) {
		var version uint
		if _, err := fmt.Fscanf(bytes.NewReader(text), "graven-rows %d\n", &version); err == nil && version > 3 {
			return nil, fmt.Errorf("%w: %w: the file is graven-rows %d; use a newer release", ErrRows, proof.ErrUnknownVersion, version)
		}
		return nil, wrong("the file does not begin with %q, %q or %q", Magic, MagicEncrypted, MagicWithin)
	}
	magic, f := string(text[:len(Magic)]), &file{verifier: v, rest: text[len(Magic):]}
	table, ok := f.take("table")
	if !ok {
		return nil, wrong("a line \"table …\" is missing")
	}
	var rows [][]byte
	for {
		r, ok := f.take("row")
		if !ok {
			break
		}
		rows = append(rows, r)
	}
	proofs := f.atCommit
	if magic == MagicWithin {
		proofs = f.within
	}
	schema, list, commit, err := proofs()
	if err != nil {
		return nil, err
	}
	if len(f.rest) > 0 {
		return nil, wrong("%d unexpected bytes at the end of the file", len(f.rest))
	}
	doc, err := readTable(table)
	if err != nil {
		return nil, wrong("the table definition: %v", err)
	}
	if len(schema) != 1 || !same(schema[0], table) || string(schema[0].Key) != string(TableKey(doc.name)) {
		return nil, wrong("the table definition does not match its proof")
	}
	encrypted := magic == MagicEncrypted || magic == MagicWithin && doc.class != ""
	if encrypted && doc.class == "" {
		return nil, wrong("the file has version 2, but the table is not encrypted")
	}
	out := &Rows{Table: doc.name, At: list.At, Time: commit.Time, Within: magic == MagicWithin, Checkpoint: *f.checkpoint}
	for _, c := range doc.columns {
		out.Columns = append(out.Columns, Column{c.name, c.kind})
	}
	prefix := RowPrefix(doc.number)
	from, inside := bytes.CutPrefix(list.Subject.From, prefix)
	if !inside {
		return nil, wrong("the range begins outside of the table")
	}
	to, inside := bytes.CutPrefix(list.Subject.To, prefix)
	if !inside && !bytes.Equal(list.Subject.To, After(prefix)) {
		return nil, wrong("the range ends outside of the table")
	}
	if inside {
		out.To = string(to)
	}
	if bytes.Compare(list.Subject.From, list.Subject.To) >= 0 {
		return nil, wrong("the key range is empty, so the proof says nothing about any row")
	}
	out.From = string(from)
	out.Between = doc.between(out.From, out.To)
	if len(list.Entries) != len(rows) {
		return nil, wrong("the file has %d rows, but %d were proven", len(rows), len(list.Entries))
	}
	for i, text := range rows {
		if encrypted {
			text, ok = openEncrypted(list.Entries[i], text)
		} else {
			ok = same(list.Entries[i], text)
		}
		if !ok {
			return nil, wrong("row %d does not match its proof", i+1)
		}
		row, err := doc.row(text)
		if err == nil {
			err = doc.fits(list.Entries[i].Key, row)
		}
		if err != nil {
			return nil, wrong("row %d: %v", i+1, err)
		}
		out.Rows = append(out.Rows, row)
	}
	return out, nil
}

// same reports whether text is the value that was proven.
func same(e proof.Present, text []byte) bool {
	return record.ID(sha256.Sum256(text)) == e.Value && uint64(len(text)) == e.Size && e.Enc == ""
}

// TableKey is the key of a table's document.
func TableKey(name string) []byte {
	key, _ := types.AppendKey([]byte("/table "), types.Of(types.Text), name) // text always has a key
	return key
}

// RowPrefix begins the keys of a table's rows.
func RowPrefix(table int64) []byte {
	key, _ := types.AppendKey(nil, types.Of(types.Int8), table) // and so have numbers
	key, _ = types.AppendKey(key, types.Of(types.Int8), int64(0))
	return key
}

// RowPrefixOf is RowPrefix of the table with this document.
func RowPrefixOf(table []byte) ([]byte, error) {
	d, err := readTable(table)
	if err != nil {
		return nil, err
	}
	return RowPrefix(d.number), nil
}

// After is the least key behind all that begin with a prefix which ends with a space.
func After(prefix []byte) []byte {
	next := bytes.Clone(prefix)
	next[len(next)-1]++
	return next
}
