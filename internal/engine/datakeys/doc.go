// Package datakeys is a vault's keyring: the data keys of encrypted values, in files outside the ledger
// (docs/format.md §27).
//
// # Model
//
// Keys are made in batches of up to 256, and each batch is one small file. A key's id names its file, so nothing is
// listed or loaded at startup. A master key wraps the keys. What a key is for is recorded in the ledger, not here.
//
// # Invariants
//
//   - [Ring.Fresh] returns a key only after its file is durable, and in a cluster after a majority has it.
//   - A shred mark without a record destroys a key only if authority.go allows it.
//   - Only the [Owner] of a backup removes keys from it, or puts back those that a foreign mark has removed.
//   - The ledger decides what is shredded. The ring never returns or imports a key that the ledger has shredded, even
//     if a crash or an old copy has left it in a file.
//   - A master key is never replaced while a file that needs it remains.
package datakeys
