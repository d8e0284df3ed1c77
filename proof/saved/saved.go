// Package saved reads proofs, checkpoints, keys and witness policies from files that
// people have saved, pasted or mailed.
//
// Package proof accepts exactly one encoding of each of these, which is right for network protocols
// and stored files. A file that passed through an editor, a shell or a mail program often has another.
// The functions here undo the changes that docs/prove/proofs.md lists, and then hand the exact bytes to
// package proof:
//
//	vkey, err := saved.ReadVKey(keyFile, proof.TypeEd25519)
//	if err != nil { … }
//	v, err := proof.NewVerifier(vkey)
//	if err != nil { … }
//	result, err := saved.ReadProof(proofFile, v.Verify)
//
// [Armor] writes a proof in a form that also survives mail. [ReadProof] reads both forms.
// Nothing is repaired by guessing, and only the function that you pass decides what is accepted.
package saved

import (
	"io"

	"graven/internal/format/proof/saved"
)

type (
	// DamageError reports a change to a file that cannot be undone.
	DamageError = saved.DamageError
)

// ReadProof reads a proof of any kind, plain or armored, and returns what verify returns for its exact bytes. Usually
// verify is a verifier's method Verify. It may be called twice, and must copy the bytes if it keeps them after an error.
func ReadProof[T any](r io.Reader, verify func(file []byte) (T, error)) (T, error) {
	return saved.ReadProof(r, verify)
}

// ReadCheckpoint reads a signed checkpoint, and returns what open returns for its exact bytes. Usually open is a
// verifier's method OpenCheckpoint. It may be called twice.
func ReadCheckpoint[T any](r io.Reader, open func(note []byte) (T, error)) (T, error) {
	return saved.ReadCheckpoint(r, open)
}

// ReadPolicy reads a witness policy, and returns what parse returns for its exact bytes. Usually parse is
// [graven/proof.ParsePolicy].
func ReadPolicy[T any](r io.Reader, parse func(text []byte) (T, error)) (T, error) {
	return saved.ReadPolicy(r, parse)
}

// ReadVKey returns the first verifier key in a file that has one of the given types, or any type if none is given.
func ReadVKey(r io.Reader, types ...byte) (string, error) { return saved.ReadVKey(r, types...) }

// ReadSigningKey returns the signing key in a file that holds nothing else. It does not decrypt.
func ReadSigningKey(r io.Reader) (string, error) { return saved.ReadSigningKey(r) }

// Armor returns a proof file of any kind in the textual encoding of RFC 7468, with the label "GRAVEN PROOF": lines of at
// most 64 ASCII characters between a BEGIN and an END line.
func Armor(file []byte) []byte { return saved.Armor(file) }
