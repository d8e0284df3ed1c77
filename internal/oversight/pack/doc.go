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
// Version 2 of the format adds the companions of the entries, their locks and S3 deletes, the classes that bindings give,
// selections by dates and by data subject, and a list of what is left out. It discloses all bindings, so a package that
// needs none of that withholds them by having version 1.
// Version 3 adds what a matter keeps beyond its scopes. Version 4 changes how files are named and cells are spelled.
//
// # Invariants
//
//   - All proofs are under one checkpoint.
//   - The trail, the tables and the pages follow from the proofs and the values, byte for byte.
//   - The signed [Report] binds every file, but no claim about the ledger depends on its signature.
package pack
