package base

import (
	"context"
	"fmt"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// The keys of a vault may be in another process, which signs only what is of one history with what it
// signed before (package signer). A group is durable before it is signed, so that process may be gone
// just then:
//
//	before the group's first byte   refused whole, with ErrNoSigner; nothing was written
//	behind its sync                 it waits for its signature and is seen by nobody; its callers hear
//	                                ErrUnknown after a while, who comes later ErrNoSigner
//	when the signer is back         it is signed, and writing goes on
//	if the vault ends before that   the next open signs it, as after a crash

// Signer signs with keys of vaults that are not in their folders. Its methods may be called at any
// time, also at once. An error that wraps [ErrNoSigner] may pass, one that wraps [ErrRefused] will not.
type Signer interface {
	// Ready says that somebody would answer now.
	Ready() error
	// VKeys returns the verifier keys of all keys that it has.
	VKeys() ([]string, error)
	// SignCheckpoint returns the key's signature under a checkpoint, as it stands in a note behind
	// the key's id. The time in POSIX seconds is for keys that cosign. prove shows that the log of
	// one size is a prefix of that of a greater one; it fails if the vault is not that long.
	SignCheckpoint(key proof.VKey, head proof.Checkpoint, seconds uint64, prove func(old, size uint64) ([]merkle.Hash, error)) ([]byte, error)
	// SignDocument returns the key's signature under the message of a [record.Document].
	SignDocument(key proof.VKey, message []byte) (record.Sig, error)
}

var (
	// ErrNoSigner: the process that has the vault's keys cannot be reached. It is [ErrBusy] too:
	// nothing was written.
	ErrNoSigner = fmt.Errorf("%w: the signer cannot be reached", ErrBusy)
	// ErrRefused: the process that has the vault's keys will not sign this. It is [ErrReadOnly] too.
	ErrRefused = fmt.Errorf("%w: the signer refuses", ErrReadOnly)
)

// Persist makes groups durable: it is the commit point. Alone it is the
// vault's write-ahead log (package wal); where several machines hold a vault,
// their common log takes its place.
//
// Append is never called before the Sync of the group before it returned. A
// failed Append or Sync is final: the implementation refuses everything after. Only a
// common log may say [ErrNotLeader] (the group is not durable and will not be) or
// [ErrUnknown] (it may become so, and then comes by [vault.Vault.Apply]), and goes on.
type Persist interface {
	// Reserve makes room for a group with a body of n bytes, or fails with
	// fsx.ErrNoSpace and changes nothing.
	Reserve(n int) error
	// Append writes a group, of which it keeps no bytes; Sync makes it durable.
	Append(g *wal.Group) error
	Sync() error
	// Secure makes durable what a process that was killed left behind.
	Secure() error
	// Read gives back every whole group in order of height, and says how the log ends.
	Read(fn func(wal.Group) error) (wal.Report, error)
	// Reset says that all that was read is synced elsewhere: it may be overwritten.
	Reset() error
	// Clear removes what Reset let stand: Read does not return it any more.
	Clear() error
	// Oldest is the first record that was appended since Reset and that Read may give
	// back after a crash; the greatest number if there is none.
	Oldest() uint64
	// Forget says so of all groups up to a height.
	Forget(height uint64)
	// Pending is how many groups, and bytes of them, are not forgotten.
	Pending() (groups int, bytes int64)
	// Shrink gives back room; nothing but Close may follow. Everything must be synced
	// elsewhere, and that must be known on disk.
	Shrink() error
	Close() error
}

// Shared is the log of a cluster, as one replica of a vault sees it.
type Shared interface {
	Persist
	// Filed is called once, before Read. The cluster's log may hold groups that were never
	// decided, and some that were and that this replica never came to. Those that it came to
	// have left a trace in its files: Read returns the groups up to the last for which traced is
	// true, and no others. What is behind them comes by [vault.Vault.Apply].
	Filed(traced func(*wal.Group) (bool, error)) error
	// Confirm returns nil if this replica was the one that decides until now: a majority says so.
	// Otherwise the error is [ErrNotLeader].
	Confirm() error
	// Spread brings a chunk block to a majority of the replicas, durably, before the group
	// that admits it is appended. The errors are those of Append.
	Spread(b record.Block, open func() (fsx.File, error)) error
	// Fetch opens a chunk block that a decided group admits and this replica lacks.
	Fetch(b record.Block) (fsx.File, error)
	// Heal returns an artifact of which this replica has no good copy, from another one.
	Heal(id record.ID) ([]byte, error)
	// Damaged is told of damage that this replica cannot mend: it should be made again. It must
	// not wait.
	Damaged(what error)
	// Forward gives a transaction to [vault.Vault.CommitForwarded] of the replica that leads, and
	// returns its record. Before that it brings the blocks there. While nobody leads it waits.
	// [ErrUnknown]: the answer got lost.
	Forward(ctx context.Context, tx []byte, blocks []record.Block, open func(record.Block) (fsx.File, error)) (seq uint64, err error)
}
