// Package describe says in one plain sentence what a record did, such as "hr added 256 documents to staff/".
//
// Each op of a transaction gets the phrase of the first rule that matches it. Ops with the same phrase are counted in
// one clause. The sentence has these properties:
//
//   - It claims only what the record shows. An import looks like any other write, so it "adds" documents.
//   - It names every kind of change in the transaction. It leaves out only conditions, reasons, and ops that accompany
//     a change that it names, such as the index entries of a row, or the note of how far a load has come.
//   - Text that a writer chose is one word of ASCII, or else quoted and escaped.
//   - It never depends on a user's value. Without a [Source] it is plainer, but still true.
//
// The sentences are for people, and may change. The console has the same logic in internal/console/assets/lib/describe.js, and a
// generated copy of the tables in phrases.js. Both implementations must pass testdata/vectors.json.
package describe

import (
	"fmt"
	"strings"

	"graven/internal/format/record"
)

// A Source supplies verified context. Each function returns nothing if the reader cannot have the answer.
type Source struct {
	// ReadLedger is set for the vault that records the reads of another.
	ReadLedger bool
	// Value returns what record seq put to a key of the system space, if that has at most [MaxValue] bytes. It may be nil.
	Value func(seq uint64, key string) []byte
	// Tables returns the SQL tables right after record seq, and whether they are known. It may be nil.
	Tables func(seq uint64) ([]Table, bool)
}

// MaxValue is the size in bytes of the largest value that a description needs.
const MaxValue = 64 << 10

// A Description is a sentence about one record. Who and What are safe to print.
type Description struct {
	Who, What string
	// Reasons are those in retention facts, unescaped. The reason of the transaction itself is not among them.
	Reasons []string
	// Routine is set if the record is only bookkeeping.
	Routine bool
	// Load is set if the record has a batch of rows from graven load.
	Load bool
	// Unknown is set if this release has no words for the record's kind, or for one of its keys.
	Unknown bool
}

// String returns the sentence.
func (d Description) String() string { return d.Who + " " + d.What }

// Record describes a verified record. ops are the verified ops of a wide transaction, or nil if they were not read.
func Record(r *record.Record, ops []record.Op, source Source) Description {
	tx, ok := r.Body.(*record.Tx)
	if !ok {
		return otherKind(r)
	}
	if tx.Wide == nil {
		ops = tx.Ops
	}
	t := transaction{Source: source, seq: r.Seq, catalogs: map[uint64]catalog{}}
	t.ReadLedger = source.ReadLedger && recordsRead(tx.Actor, ops)
	if tx.Wide != nil && len(ops) == 0 {
		t.add(&rule{}, words["unread"]).count = int(tx.Wide.Count)
	}
	d := t.describe(ops)
	switch {
	case tx.Actor != "":
		d.Who = Quote(tx.Actor)
	case d.Routine:
		d.Who = words["vault"]
	default:
		d.Who = words["unnamed"]
	}
	return d
}

func otherKind(r *record.Record) Description {
	kind, detail := r.Kind, ""
	switch b := r.Body.(type) {
	case *record.Genesis:
		detail = b.Name
	case *record.Block:
		detail = b.Class
	case *record.Snapshot:
		detail = fmt.Sprint(b.Number)
	case *record.Document:
		detail = fmt.Sprint(b.Number)
	case *record.Commit:
		if b.Epoch > 0 && b.Lines.String() == emptyID {
			kind, detail = "empty commit", fmt.Sprint(b.Epoch)
		}
	}
	found, known := kinds[kind]
	if !known || r.V != record.Version {
		found, detail = kinds["unknown kind"], record.Feature(r.Kind, r.V)
	}
	what := strings.Replace(found.Put, "{1}", Quote(detail), 1)
	return Description{Who: words["vault"], What: what, Routine: found.Routine, Unknown: found.Unknown}
}

const emptyID = "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
