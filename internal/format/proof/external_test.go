package proof_test

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"errors"
	"testing"

	"graven/internal/format/proof"
)

// mislabelled signs with another key than it shows.
type mislabelled struct {
	ed25519.PrivateKey
	public crypto.PublicKey
}

func (m mislabelled) Public() crypto.PublicKey { return m.public }

func TestExternalSigner(t *testing.T) {
	t.Parallel()
	seed, head := bytes.Repeat([]byte{7}, 32), proof.Checkpoint{Origin: "example.com/log", Size: 2}
	sign := func(s *proof.Signer, err error) ([]byte, error) {
		if err != nil {
			return nil, err
		}
		return s.SignCheckpoint(head)
	}
	pair, _ := proof.GenerateKey(head.Origin, proof.TypeEd25519, bytes.NewReader(seed))
	want, _ := sign(proof.NewSigner(pair.SKey))
	key, other := ed25519.NewKeyFromSeed(seed), ed25519.NewKeyFromSeed(make([]byte, 32))
	if got, err := sign(proof.NewSignerFrom(head.Origin, key)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %s, %v; the same key in a file gives %s", got, err, want)
	}
	if _, err := sign(proof.NewSignerFrom(head.Origin, mislabelled{other, key.Public()})); !errors.Is(err, proof.ErrSignature) {
		t.Errorf("a wrong signature: %v", err)
	}
	if _, err := proof.NewMessageSignerFrom("safe", mislabelled{key, "RSA"}); !errors.Is(err, proof.ErrInvalid) {
		t.Errorf("another type of key: %v", err)
	}
}
