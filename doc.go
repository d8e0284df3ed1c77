// Package graven is the engine of a tamper-evident database whose ledger is a
// text file. It provides stores, vaults, transactions and views.
//
// # Model
//
// A store is a directory of vaults. A vault is one ledger, which consists of a
// log of records and the values that they refer to by SHA-256. Each record is one
// line of canonical JSON and one leaf of an RFC 6962 Merkle tree.
//
// A transaction puts, deletes and appends values. Many transactions become
// durable together, as a group that ends with a commit record. The hashes in that
// record cover all earlier records and the state, an authenticated map from every
// key to its newest version. Anyone who has a signed checkpoint can therefore
// check an answer without trusting its source: that a value is the newest one of
// its key, that a key is absent, or that a record is in the log.
//
// The package does not use the operating system directly. It gets files, the
// clock and randomness through [Host]. To embed Graven in a program, open stores
// with package [graven/local].
//
// # Example
//
//	tx := &graven.Tx{Actor: "alice"}
//	tx.Put([]byte("report/2026"), graven.Bytes(pdf), graven.PutOptions{Type: "application/pdf"})
//	receipt, err := vault.Commit(ctx, tx) // durable and signed when it returns
//	view := vault.View()
//	entry, err := view.Get([]byte("report/2026"))
//	file, err := view.ProveKey(entry.Key)  // proof.Verifier checks this offline
//
// # Source files
//
// A write passes through these files, in order:
//
//	tx.go          in the caller's goroutine: validation, encoding, hashes and the digest
//	commit.go      the queue and the committer, which is one goroutine per vault
//	sequence.go    the committer checks conditions and adds seq, time, versions and state
//	persist.go     the commit point: disk space, write-ahead log, sync; then files, view, receipts
//	settle.go      after the acknowledgements: sync, tiles, sealed blocks, published checkpoint
//	keep.go        later, in the background: index segments, their merges, state pages
//
// Reads are in view.go, value.go and prove.go. Startup and recovery are in open.go,
// start.go, recover.go, scan.go and replay.go. The integrity check is in check*.go.
//
// ARCHITECTURE.md lists the invariants that every change must preserve.
package graven
