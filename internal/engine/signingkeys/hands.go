package signingkeys

import (
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
)

// Reader returns the private key in a key file, decrypted. The error is [fs.ErrNotExist] if there is no such file.
type Reader func(name string) (skey string, err error)

// HandsFor returns the signers of an authority: those that are in use already, and new ones from the "next" key files.
// A key that is in neither place is left as it was, so the caller must check the result with [rules.Hands.Fit].
func HandsFor(a *rules.Authority, used rules.Hands, read Reader) (rules.Hands, error) {
	h, moves := used, map[string]string{}
	h.Moves = nil
	if used.Signer.VKey() != a.Vkeys[0] {
		skey, err := read(vaultdir.NextLogKey)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return h, err
		}
		if s, err := proof.NewSigner(skey); err == nil && s.VKey() == a.Vkeys[0] {
			h.Signer = s
			if h.Author, err = proof.NewMessageSigner(skey); err != nil {
				return h, err
			}
			moves[vaultdir.LogKey] = vaultdir.NextLogKey
		}
	}
	switch {
	case len(a.Vkeys) == 1:
		if used.Cosigner != nil {
			h.Cosigner = nil
			moves[vaultdir.CosignerKey] = ""
		}
	case used.Cosigner == nil || used.Cosigner.VKey() != a.Vkeys[1]:
		skey, err := read(vaultdir.NextCosignerKey)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return h, err
		}
		if c, err := vaultdir.NewCosigner(skey); err == nil && c.VKey() == a.Vkeys[1] {
			h.Cosigner = c
			moves[vaultdir.CosignerKey] = vaultdir.NextCosignerKey
		}
	}
	if len(moves) > 0 {
		h.Moves = moves
	}
	return h, nil
}

// Private returns the keys that some signers use. Those that a signer process holds have no private part.
func Private(h rules.Hands, read Reader) (keys proof.Keys, err error) {
	keys.Log.VKey = h.Signer.VKey()
	if !IsBorrowed(h.Signer) {
		keys.Log.SKey, err = find(keys.Log.VKey, read, vaultdir.NextLogKey, vaultdir.LogKey)
	}
	if err != nil || h.Cosigner == nil {
		return keys, err
	}
	keys.Cosigner.VKey = h.Cosigner.VKey()
	if !IsBorrowed(h.Signer) {
		keys.Cosigner.SKey, err = find(keys.Cosigner.VKey, read, vaultdir.NextCosignerKey, vaultdir.CosignerKey)
	}
	return keys, err
}

// find reads files in the order in which a rotation moves a key through them, so it cannot miss one that is moving.
func find(vkey string, read Reader, next, current string) (string, error) {
	for _, name := range []string{next, current} {
		skey, err := read(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if Matches(proof.KeyPair{SKey: skey, VKey: vkey}) {
			return skey, nil
		}
	}
	return "", fmt.Errorf("%w: %s no longer holds the key in use; it may have been rotated just now", base.ErrBusy, current)
}

// Matches reports whether the private key of a pair belongs to its verifier key.
func Matches(k proof.KeyPair) bool {
	if s, err := proof.NewSigner(k.SKey); err == nil {
		return s.VKey() == k.VKey
	}
	c, err := vaultdir.NewCosigner(k.SKey)
	return err == nil && c.VKey() == k.VKey
}
