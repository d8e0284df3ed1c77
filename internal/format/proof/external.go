package proof

import (
	"crypto"
	"crypto/ed25519"
	"fmt"
)

// NewSignerFrom returns a signer for an Ed25519 key that is held elsewhere, such as in an HSM. key must be safe for
// concurrent use. It gets whole messages, and no source of randomness.
//
// Every signature is verified before it is used, and a wrong one is reported as [ErrSignature]. Signing the same
// checkpoint twice gives the same bytes only if the key is deterministic, as RFC 8032 requires.
func NewSignerFrom(origin string, key crypto.Signer) (*Signer, error) {
	k, err := externalSecret(origin, key)
	if err != nil {
		return nil, err
	}
	return &Signer{key: k}, nil
}

// NewMessageSignerFrom is [NewSignerFrom] for the key of an actor or an authority.
func NewMessageSignerFrom(name string, key crypto.Signer) (*MessageSigner, error) {
	k, err := externalSecret(name, key)
	if err != nil {
		return nil, err
	}
	return &MessageSigner{key: k}, nil
}

// NewVKey returns the verifier key of type [TypeEd25519] for a name and a public key. Errors wrap [ErrInvalid] or [ErrFormat].
func NewVKey(name string, public ed25519.PublicKey) (VKey, error) {
	if err := ValidOrigin(name); err != nil {
		return VKey{}, err
	}
	return newVKey(name, TypeEd25519, public)
}

func externalSecret(name string, key crypto.Signer) (*secret, error) {
	public, ok := key.Public().(ed25519.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%w signing key of %q: its public key is a %T, expected Ed25519", ErrInvalid, name, key.Public())
	}
	vkey, err := NewVKey(name, public)
	return &secret{vkey: vkey, external: key}, err
}

func (k *secret) signEd25519(message []byte) ([]byte, error) {
	if k.external == nil {
		return ed25519.Sign(k.ed, message), nil
	}
	sig, err := k.external.Sign(nil, message, crypto.Hash(0))
	if err != nil {
		return nil, fmt.Errorf("signing as %s: %w", k.vkey.KeyName(), err)
	}
	if !ed25519.Verify(k.vkey.public, message, sig) {
		return nil, fmt.Errorf("%w: the holder of %s returned a signature that does not verify", ErrSignature, k.vkey.KeyName())
	}
	return sig, nil
}
