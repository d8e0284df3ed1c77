// Package proof verifies a Graven log's answers without trusting the server. It
// provides checkpoints, the signed notes that carry them, keys, proof files, and
// one [Verifier] for both kinds of proof file.
//
// # Model
//
// A log commits to its contents with a [Checkpoint]: its origin, its size, and the
// RFC 6962 root hash of that many records. The log's Ed25519 key signs the
// checkpoint as a C2SP signed note. Every proof leads to that one signature:
//
//	record proof   record ── siblings ──▶ root of the checkpoint
//	key proof      op line ─▶ leaf ── path ──▶ root of the key's space
//	               ── other spaces ──▶ state root, which is stored in the
//	               commit record at index size-1 ── siblings ──▶ root
//
// The commit record in a key proof is the last record that the checkpoint covers.
// Its state root therefore describes the state at that size, not an older state.
// This is how a proof can show that a value is the newest, or that a key is absent.
//
// # Invariants
//
//   - [Verifier.Verify] is the only way to get data out of a proof file. It returns
//     a [Result] only if every check passed.
//   - A proof file has exactly one valid encoding. A file that parses re-encodes to
//     the same bytes. In a file without cosignatures, changing any bit makes the
//     file invalid.
//   - The checksum of a key proof is not a signature. It detects damage in transit,
//     and anyone can compute it. Nothing else binds the subject of a proof of
//     absence. By recomputing the checksum, anyone can turn that proof into one for
//     another key whose search ends at the same place. The new proof is true, but
//     about a different key, so check the subject that you expect with
//     [Result.CheckSubject].
//   - Cosignature lines from keys that the verifier does not know must be well
//     formed, and are otherwise ignored. No claim depends on them.
//   - A cosignature never replaces the log's signature. A Verifier created from a
//     [Policy] requires both the log's signature and those of enough witnesses.
//   - Sizes are checked against limits ([MaxFile], [MaxNote], [MaxSignatures]) before
//     anything is allocated, and no count in a file decides how much is allocated.
//   - The package uses no files, no clock and no randomness of its own.
//
// # Example
//
//	v, err := proof.NewVerifier(vkey)
//	if err != nil { … }
//	res, err := v.AtLeast(lastSizeSeen).Verify(file)
//	if err != nil { … }
//	if err := res.CheckSubject("colours/red"); err != nil { … }
//	switch c := res.Claim().(type) {
//	case proof.Present:
//		err = res.CheckValue(valueFile) // SHA-256 and size of the value
//	case proof.Absent:
//		fmt.Println("no such key at size", res.Checkpoint().Size)
//	}
//
// This package accepts only the exact bytes. To read a proof, checkpoint, key or
// policy that may have passed through an editor or a mail program, use package
// graven/internal/format/proof/saved:
//
//	res, err := saved.ReadProof(f, v.Verify)
//
// To require cosignatures from witnesses too, use [ParsePolicy] and
// [NewPolicyVerifier].
//
// To check that the state follows from the records without storing the state,
// verify the transition proof of each group in turn. You need to keep only the
// line of the last commit record:
//
//	var last []byte   // the last verified commit record; nil at the start
//	size := uint64(0) // the number of records verified so far
//	for {
//		file := …     // the proof of transition:size, from any source
//		res, err := v.Verify(file)
//		if errors.Is(err, proof.ErrDamaged) { … } // the log broke a rule: file is evidence
//		if err != nil { … }
//		if last, err = res.NextCommit(last); err != nil { … }
//		commit, _ := res.Commit()
//		size = commit.Seq + 1
//	}
//
// The formats are specified in docs/format.md, sections 7, 9 and 10. They build on
// the C2SP specifications signed-note, tlog-checkpoint, tlog-cosignature,
// tlog-policy and tlog-proof.
package proof
