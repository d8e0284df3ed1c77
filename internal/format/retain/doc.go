// Package retain is the rule for retention, legal holds and erasure. The committer, replicas, mirrors, check and the
// auditor all apply it. It reads a log through [Log], and does no I/O of its own.
//
// # Model
//
// Everything is a fact: a key under "retention/" in the system space (docs/format.md §26). Facts are written by ordinary
// transactions, so they are replicated, have a history and can be proven.
//
// A marker ties a data key to its class and its data subject. The vault writes the marker again shortly before the key
// is used. So the marker's history leads to every value under the key, at a cost that does not depend on the size of the
// log. Shredding deletes the marker.
//
// A binding gives a class to the later values of a prefix or a table. The writer cannot choose another one, and the class
// of the transaction then only says which blocks hold the bytes.
//
// [Classes.Judge] decides about the next transaction. [Reader.Protection] says what a stored value is, which class and
// data subject it has, and what keeps it.
//
// # Invariants
//
//   - A value under a data key is at most [Window] records after a version of the key's marker.
//   - A data key is shredded only if no period and no hold covers any of its values, and it is never used again.
//   - Pruning frees no current version, and no bytes that a version which must stay has too.
//   - A version is destroyed on purpose only by the transaction that disposes of its block, and only a period in
//     governance mode yields to that.
//   - A class in compliance mode is never weakened, and an extension never moves closer.
//   - Until it ends, a lock on a version is weakened only in governance mode, and only with an override.
//   - A [Classes] value never changes, so whoever takes back a transaction can return to the earlier one.
package retain
