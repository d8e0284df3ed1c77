// Package transfer starts a new replica from a verified copy of another one's files, so that it need not replay the
// whole ledger.
//
// # Model
//
// The source lists its files at its newest commit ([List]) and sends parts of them ([Send]). It keeps no state between
// requests and goes on writing. If a listed file has gone, the receiver asks for a new listing and keeps what it has.
//
// The receiver ([Copy]) fills a folder that has no published name, and verifies each part:
//
//	first record      its hash, or the vault's id, from the cluster's own log
//	log               the chain of commits, up to the root in the checkpoint
//	checkpoint        the signature of the authority in force, and the succession from genesis to that authority
//	sealed blocks     the SHA-256 in their records
//	stubs             the records of their disposals
//	evicted blocks    the stub's table against the index or the order of the log, what it keeps, and the trailer in the archive
//	open blocks       the hash of every artifact, and its place in the index or in the order of the log
//	index segments    the roots in their records; a segment without a record is rebuilt from the log
//	state pages       every hash, up to the state root in the commit line at their position
//	signing keys      the verifier keys of the authority in force
//
// Tiles are computed while the log is verified. Data keys, the value index and snapshot manifests are not copied.
//
// # Invariants
//
//   - The vault gets its name in one rename, after all of it is verified and synced.
//   - A copy that is interrupted resumes. Bytes from an earlier attempt are verified again, and are never held against
//     the present source.
//   - A part that fails verification is removed. So is the whole folder when the disk is full.
//
// # Example
//
//	result, err := transfer.Copy(ctx, store, peer, transfer.Options{Name: "main", Vault: id, Genesis: leaf})
package transfer
