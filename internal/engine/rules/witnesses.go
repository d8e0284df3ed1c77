package rules

import (
	"time"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Witnesses is the document of a witness record, from where it is in force: who is asked to cosign
// checkpoints, and how many are enough. The vault asks nobody; package cosign does. It is shared,
// and nobody may change it.
type Witnesses struct {
	Document record.Witnesses
	Quorum   *proof.Policy // what the document's lines say; nil if it is of an unknown version
	Number   uint64        // 1 and on
	Seq      uint64        // its record; it is in force for the checkpoints over that

	text  []byte
	leaf  merkle.Hash // of its record
	named bool        // it names somebody
}

// Any reports whether anybody is to cosign. s may be nil.
func (s *Witnesses) Any() bool { return s != nil && s.named }

// Wait is how long a server's receipts wait for the quorum; 0: they do not. s may be nil.
func (s *Witnesses) Wait() time.Duration {
	if s == nil {
		return 0
	}
	return time.Duration(s.Document.Wait) * time.Millisecond
}

// PlacedAt returns a copy of the document as the record with this number and leaf hash has it.
func (s Witnesses) PlacedAt(seq uint64, leaf merkle.Hash) *Witnesses {
	s.Seq, s.leaf = seq, leaf
	return &s
}

// Parse fills in what a document says.
func (s *Witnesses) Parse(text []byte) error {
	doc, err := record.ParseWitnesses(text)
	if err != nil {
		return err
	}
	if s.Quorum, err = proof.QuorumOf(doc); err != nil {
		return err
	}
	s.Document, s.named = *doc, len(s.Quorum.Witnesses()) > 0
	s.text, err = doc.Append(nil) // a copy that nobody else can change
	return err
}

// Text returns the document. Do not change it.
func (s *Witnesses) Text() []byte { return s.text }

// Leaf returns the leaf hash of the document's record.
func (s *Witnesses) Leaf() merkle.Hash { return s.leaf }
