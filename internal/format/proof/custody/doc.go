// Package custody reads, writes and verifies chains of custody: the proof that a value was copied from vault to vault.
//
// # Model
//
// A [Chain] has one [Link] for each vault that held the value, starting with its origin. A link proves, under that
// vault's key, that a key had the value. Every later link also proves that the same transaction stored the chain
// before it, which is called its custody record:
//
//	origin    proof of its key
//	holder    proof of its key, and of the custody record ──▶ SHA-256 of the chain [origin]
//	holder    proof of its key, and of the custody record ──▶ SHA-256 of the chain [origin, holder]
//
// A reference is a link without the value: its key holds the custody record itself.
//
// # Invariants
//
//   - The verifier keys in a file are only claims. [Holding.Trusted] is true only for a link whose proofs verify under
//     a key that the caller gave. Anyone can append a link under a key of their own.
//   - [Chain.Verify] fails unless the first link is trusted. It cannot show that the first link's vault did not itself copy
//     the value.
//   - A custody record belongs to one version of one key. It says nothing about a later version.
//   - If encryption gives two links different hashes, only the value shows that they hold the same bytes.
//   - A file has exactly one valid encoding.
//
// # Example
//
//	chain, err := custody.Parse(file)
//	holdings, err := chain.Verify(custody.Trust{Origin: verifier}, value)
//	fmt.Printf("%s had %q\n", holdings[0].Checkpoint.Origin, holdings[0].Key)
package custody
