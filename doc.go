// Package graven embeds Graven, a tamper-evident database whose ledger is a text file.
//
// # Concepts
//
// A [Store] is a directory that one process owns at a time. It holds vaults. A [Vault] is one ledger: a log of
// records, and the values that they refer to by SHA-256. Each record is one line of canonical JSON and one leaf of an
// RFC 6962 Merkle tree. Nothing is overwritten, so every key keeps all its versions.
//
// The vault signs a checkpoint of the tree after every commit. Anyone who has the vault's public key can then verify an
// answer without trusting its source: that a value is the newest one of its key, that a key is absent, or that a list
// is complete. Package [graven/proof] does that, and does not need this package.
//
// # Open a store
//
// Use package [graven/local] for a directory of this machine:
//
//	store, err := local.Create(ctx, "data", graven.CreateOptions{}, graven.Options{}) // later: local.Open
//	defer store.Close()
//	vault, err := store.Vault(ctx, "main")
//
// This package does not use the operating system itself. It gets files, the clock and randomness from a [Host], so
// [Create] and [Open] also work on any storage that implements [Disk].
//
// # Write
//
// Collect changes in a [Tx], and commit it. When [Vault.Commit] returns, the transaction is durable and signed.
//
//	tx := &graven.Tx{Actor: "alice", ID: "upload-17"}
//	tx.Put([]byte("report/2026"), graven.Bytes(pdf), graven.PutOptions{Type: "application/pdf"})
//	receipt, err := vault.Commit(ctx, tx)
//
// Commit from as many goroutines as you like: transactions that arrive together share one disk sync. Give a
// transaction an ID to make a retry safe, and conditions to detect a concurrent change. Pass a large value through
// [Vault.Stage], which streams it to disk.
//
// A [Vault] and the client of a server share the interface [Ledger], with the same [Tx] and the same errors. So one
// function can serve both.
//
// # Read and prove
//
// A [View] is the vault at one position. It never changes, and needs no closing.
//
//	view := vault.View()
//	entry, err := view.Get([]byte("report/2026"))
//	value, err := view.Value(entry)
//	file, err := view.ProveKey(entry.Key) // proof.Verifier checks this offline
//
// [View.List] and [View.History] iterate. [View.At] and [View.AtTime] go back to an earlier position, and
// [Vault.Await] waits for a later one.
//
// # Control who writes
//
// [Vault.SetPolicy] names the actors who may write, the keys that they must sign with, and keys that can be written
// only once. [Vault.Rotate] replaces the vault's signing keys. Each such change is a record of the log.
//
// # Keep and erase values
//
// [Vault.Retention] gives classes of values a retention period and encryption, places legal holds, and erases the values
// of one person without breaking a proof. Data keys are outside the ledger, so back up with "graven backup".
//
// # Keep a store healthy
//
// [Store.Check] verifies all files, and an open vault also does that slowly in the background. [Store.Backup] and
// [Store.Restore] copy a ledger while it is in use, [Store.Repair] replaces damaged files from such a copy, and [Sync]
// keeps a read-only mirror up to date.
//
// # Errors
//
// Errors wrap the variables of this package, such as [ErrNotFound] and [ErrConflict], so test them with [errors.Is].
// After [ErrUnknown] or [ErrPoisoned], a transaction may or may not be durable; commit it again with the same ID.
//
// # Shared types
//
// Some types are aliases, because several packages share them. For their fields and methods, run go doc on the target,
// as in "go doc graven/internal/library.Tx".
package graven
