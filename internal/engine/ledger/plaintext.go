package ledger

import (
	"crypto/sha256"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
)

// Plaintext describes a value before it is encrypted.
type Plaintext struct {
	ID        record.ID
	Size      uint64
	Subject   string // empty if it has none
	Inherited bool   // it gets the subject of another value, which its writer does not choose
}

// HasRequest reports whether a record has these ops in this class, with their values in whatever encryption.
func (w *View) HasRequest(seq uint64, class string, ops []record.Op, plain func(op int) Plaintext) (bool, error) {
	line, tx, err := w.Transaction(seq)
	if err != nil {
		return false, err
	}
	stored, _, err := w.ledger.OpsOf(line, seq, tx)
	if err != nil || len(stored) != len(ops) || w.ledger.ClassName(tx.Class) != w.ledger.ClassName(class) {
		return false, err
	}
	digest := record.NewReq(tx.Actor, tx.ID, tx.Class, len(ops))
	for i, op := range ops {
		if s := &stored[i]; op.HasValue() && s.Enc != "" {
			if same, err := w.hasPlaintext(s, plain(i)); err != nil || !same {
				return false, err
			}
			op.Value, op.Size, op.Chunks, op.Enc = s.Value, s.Size, s.Chunks, s.Enc
		}
		request, err := op.AppendRequest(nil)
		if err != nil {
			return false, err
		}
		digest.Op(request)
	}
	return digest.Sum() == tx.Req, nil
}

// hasPlaintext reports whether an encrypted value is p, and belongs to the same data subject.
func (w *View) hasPlaintext(stored *record.Op, p Plaintext) (bool, error) {
	if stored.Size != p.Size+encryption.Overhead && !retain.IsShared(stored) {
		return false, nil
	}
	value, err := w.ValueOf(stored)
	if err != nil {
		return false, err
	}
	sum := sha256.New()
	if _, err := value.WriteTo(sum); err != nil || record.ID(sum.Sum(nil)) != p.ID {
		return false, err
	}
	b, _, err := retain.MarkerOf(w.Facts(), value.Key().KeyID)
	if err != nil || p.Subject == "" || retain.IsShared(stored) {
		return p.Inherited || b.Pseudonym == retain.NoSubject, err
	}
	pseudonym, err := w.ledger.DataKeys.Pseudonym(p.Subject)
	return pseudonym == b.Pseudonym, err
}
