package logscan

import (
	"cmp"
	"iter"

	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
)

// The artifacts of a class enter its blocks in the order in which the log first mentions them (docs/format.md §5.1).
// Within a record, those of [Mentions] come before those of [ValueMentions]. They are two functions because the ops of
// a wide transaction are in one of the first.

// Mention is an artifact that a record names.
type Mention struct {
	Class string
	ID    record.ID
	Size  int64 // in bytes, or UnknownSize
	Op    int   // of a value: the number of its op in the transaction
}

// UnknownSize is the size of a document, which its record does not state.
const UnknownSize = -1

// Mentions yields the documents or the op lines that a record names.
func Mentions(body record.Body) iter.Seq[Mention] {
	return func(yield func(Mention) bool) {
		switch b := body.(type) {
		case *record.Genesis:
			_ = yield(Mention{Class: vaultdir.ClassLog, ID: b.Authority, Size: UnknownSize}) &&
				yield(Mention{Class: vaultdir.ClassLog, ID: b.Policy, Size: UnknownSize})
		case *record.Document:
			yield(Mention{Class: vaultdir.ClassLog, ID: b.Doc, Size: UnknownSize})
		case *record.Tx:
			if b.Wide != nil {
				yield(Mention{Class: vaultdir.ClassLog, ID: b.Wide.Lines, Size: int64(b.Wide.Size)})
			}
		}
	}
}

// ValueMentions yields the values of a transaction's ops. Chunked values have blocks of their own, and are left out.
func ValueMentions(g *record.Genesis, tx *record.Tx, ops []record.Op) iter.Seq[Mention] {
	return func(yield func(Mention) bool) {
		class := cmp.Or(tx.Class, g.Class)
		for i := range ops {
			if op := &ops[i]; op.HasValue() && op.Chunks == nil && !yield(Mention{class, op.Value, int64(op.Size), i}) {
				return
			}
		}
	}
}
