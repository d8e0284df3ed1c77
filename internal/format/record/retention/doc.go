// Package retention has the types of retention classes, legal holds and erasure. A vault's [disposal.Retention] and a
// client's both implement [Manager] with them. docs/prove/retention.md is the manual, and docs/format.md §26 has the format.
//
// # Model
//
// Every value has a class: that of its [Binding], or else the one that its write names.
// A [Class] says how long its values are kept and whether they are encrypted. A [Hold]
// keeps the values of a [Scope] until it is released. Shredding destroys a data key, and with it every value that the key
// encrypts. Disposal then removes whole blocks from the disk.
//
// # Invariants
//
//   - Nothing is shredded or disposed of while a period or a hold covers it.
//   - In compliance mode, the end of a period never moves closer.
//   - Every change is a transaction in the ledger, so it has an actor, a time and a proof.
package retention
