// Package saved reads proofs, checkpoints, keys, witness policies and proposals from files that
// people have saved, pasted or mailed.
//
// Package proof accepts exactly one encoding of each of these, which is right for network protocols
// and stored files. A file that passed through an editor, a shell or a mail program often has another.
// The functions here undo the changes that package textfile lists, and then hand the exact bytes to
// package proof:
//
//	vkey, err := saved.ReadVKey(keyFile, proof.TypeEd25519)
//	if err != nil { … }
//	v, err := proof.NewVerifier(vkey)
//	if err != nil { … }
//	result, err := saved.ReadProof(proofFile, v.Verify)
//
// [Armor] writes a proof in a form that also survives mail. [ReadProof] reads both forms.
//
// # Invariants
//
//   - This package decides nothing about trust. A proof or a checkpoint is accepted only if the
//     function that the caller passes accepts it.
//   - Whatever that function accepts as it is, it also accepts through this package.
//   - Other changes, such as wrapped lines, are never repaired by guessing. A proof or a checkpoint
//     that has lost its layout is reported as a [*DamageError], with the line of the file.
//   - Input is read up to a limit, in linear time. A longer file is refused with an error that wraps
//     [*textfile.LimitError].
//   - Errors never quote a signing key.
//
// Every error about the content of a file wraps an error of package proof, unless it comes from the
// caller's function. Errors of the reader are returned as they are.
package saved
