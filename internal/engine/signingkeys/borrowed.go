package signingkeys

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// ErrSignerAhead accompanies [base.ErrRefused] when the signer has signed more records than the vault has.
var ErrSignerAhead = errors.New("the signer has signed records that this vault does not have")

// Borrowed is a key that a signer process holds. Every signature of a checkpoint is verified before it is
// used, except those of a trustedSigner.
type Borrowed struct {
	Key    proof.VKey
	Signer base.Signer
	// Prove returns a consistency proof from the vault's tree, which must already hold what is to be signed.
	Prove func(old, size uint64) ([]merkle.Hash, error)
}

// trustedSigner is the host of the envelope's guest, which would itself compute the check of its signatures.
// The method's name must be one that no other signer has by chance.
type trustedSigner interface{ IsEnvelopeHost() }

// IsBorrowed reports whether a signer process holds the key.
func IsBorrowed(s rules.Signer) bool {
	_, is := s.(*Borrowed)
	return is
}

// VKey returns the verifier key.
func (b *Borrowed) VKey() string { return b.Key.String() }

func (b *Borrowed) sign(head proof.Checkpoint, seconds uint64) (proof.NoteSignature, error) {
	sig, ahead := proof.NoteSignature{Name: b.Key.Name(), ID: b.Key.ID()}, false
	var err error
	sig.Sig, err = b.Signer.SignCheckpoint(b.Key, head, seconds, func(old, size uint64) ([]merkle.Hash, error) {
		path, err := b.Prove(old, size)
		ahead = err != nil && size > head.Size
		return path, err
	})
	if ahead && errors.Is(err, base.ErrRefused) {
		err = fmt.Errorf("%w: %w", err, ErrSignerAhead)
	}
	return sig, err
}

// SignCheckpoint implements [rules.Signer].
func (b *Borrowed) SignCheckpoint(head proof.Checkpoint) ([]byte, error) {
	sig, err := b.sign(head, 0)
	if err != nil {
		return nil, err
	}
	note := proof.Note{Text: head.Text(), Sigs: []proof.NoteSignature{sig}}.Bytes()
	if _, trusted := b.Signer.(trustedSigner); trusted {
		return note, nil
	}
	if _, err := proof.OpenCheckpoint(note, b.Key); err != nil {
		return nil, fmt.Errorf("%w: its signature does not verify: %w", base.ErrRefused, err)
	}
	return note, nil
}

// Cosign implements [rules.Cosigner].
func (b *Borrowed) Cosign(note []byte, seconds uint64) ([]byte, error) {
	n, err := proof.ParseNote(note)
	if err != nil {
		return nil, err
	}
	head, err := proof.ParseCheckpointText(n.Text)
	if err != nil {
		return nil, err
	}
	sig, err := b.sign(head, seconds)
	if err != nil {
		return nil, err
	}
	if err := b.Key.CheckCosignature(head, sig); err != nil {
		return nil, fmt.Errorf("%w: its signature does not verify: %w", base.ErrRefused, err)
	}
	n.Sigs = append(n.Sigs, sig)
	return n.Bytes(), nil
}

// Sign implements [rules.MessageSigner]. Whoever reads the record verifies the signature.
func (b *Borrowed) Sign(message []byte) (record.Sig, error) {
	return b.Signer.SignDocument(b.Key, message)
}
