// Package federation copies values from another party's vault, together with the proof of where they came from.
//
// # Model
//
//	source ── client.Client ──▶ Fetch ──▶ one transaction: put KEY, append its custody record
//
// The custody record is the value's chain of custody up to the source; see package [graven/internal/format/proof/custody]. It has no
// key of its own. It is found through the record that wrote the version, so a later write to the key has none. A
// reference stores the custody record under the key, in place of the value. [Prove] adds the vault's own link.
//
// # Invariants
//
//   - Nothing is committed that the client has not verified, under a checkpoint that is consistent with its last one.
//     That checkpoint must also extend the one from which the key was last fetched.
//   - A value and its custody record are committed together, or not at all.
//   - A value is replaced only if it was fetched from the same key of the same log, unless the caller asks for it. Every
//     put has a condition, so a concurrent write is not lost.
//   - A prefix is fetched as of one position. Memory grows with neither the number of keys nor the size of a value.
//   - There is no cursor. A repeated fetch skips what it finds unchanged, and so resumes an interrupted one.
package federation
