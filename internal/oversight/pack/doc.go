// Package pack has the types of an audit package: a folder with which someone who has neither the store nor a network
// can read and verify a selection of a vault. Package [graven/internal/oversight/pack/export] writes one, and
// [graven/internal/oversight/pack/verify] verifies one without the engine. docs/prove/audit-package.md is the manual, and docs/format.md
// §31 has the format.
//
// # Model
//
// A [Selection] names keys, tables or a legal matter, and a position. Each put, delete and append that it selects is
// one entry of the audit trail, which is in the order of the log. The trail is cut into parts of about a thousand
// entries. Each part has one proof that its records are in the log. List proofs give the newest version of every
// selected key, and each version names the one before it. So the trail is complete exactly if these links lead to
// every entry and to no other.
//
// A writer uses version 6 of the format, and the verifiers also read the earlier ones. A package has only the bindings and
// definitions that its entries need. Its report lists what its proofs still show of other keys.
//
// # Invariants
//
//   - All proofs are under one checkpoint.
//   - The trail, the tables and the pages follow from the proofs and the values, byte for byte.
//   - The signed [Report] binds every file, but no claim about the ledger depends on its signature.
package pack
