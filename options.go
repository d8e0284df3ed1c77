package graven

import (
	"log/slog"
	"time"

	"graven/internal/engine/budget"
	"graven/internal/format/record"
)

// LeastMemory is the smallest [Options.Memory].
const LeastMemory = budget.Least

// Options are a store's settings. The zero value is useful.
type Options struct {
	// ReadOnly opens the store for reading. If no other process owns it, a vault is first recovered if it needs that.
	// Otherwise the vault is read up to its newest published checkpoint.
	ReadOnly bool
	// LockWait is how long [Open] waits for a store that another process owns.
	LockWait time.Duration
	// PublishEvery is the longest time between a commit and the checkpoint file that covers it. The default is 1 s.
	PublishEvery time.Duration

	// BatchOps and BatchBytes limit the transactions that share one disk sync. The one that reaches a limit is the
	// last. The defaults are 4,096 ops and 8 MiB.
	BatchOps   int
	BatchBytes int
	// Queue is how many transactions may wait. The default is 65,536, or down to 4,096 with a Memory below 2 GiB.
	Queue int
	// CacheBytes is each open vault's memory for pages of the index and the state. The default is 128 MiB. To fit, the
	// index needs about 130 bytes for a key and its value, and proofs need about 180 more for the key's state.
	// With Memory, the vaults share one cache unless CacheBytes is set.
	CacheBytes int64
	// Memory is one budget for the whole store, in bytes, which its vaults share as they need it. It covers the caches,
	// the changes of the state that are not in pages yet, and their garbage at the collector's default setting. More
	// memory makes large loads faster. Less than [LeastMemory] counts as that. If it is 0, each vault has its own caches
	// of fixed sizes. docs/operate/sizing.md lists what is outside the budget.
	Memory int64

	// SnapshotCommits and SnapshotEvery schedule snapshots: so many commits after the last one, or so much later by the
	// times of the records, if there was a transaction. The defaults are 10,000 and 24 hours. Negative means never.
	// Each snapshot seals one block for every class that was written, so a short interval makes many small files. If
	// SnapshotEvery is 0, the state is also saved every 5 minutes, which keeps recovery short. As often, the vault then
	// seals the blocks of classes that prune or that expire in clear text, unless they keep values for a year or more.
	SnapshotCommits int
	SnapshotEvery   time.Duration
	// SnapshotKeep is how many scheduled snapshots keep their state pages and lists of files. The default is 2. Fewer
	// are kept while their own pages take more than 4 MiB and more than an eighth of those of the newest state.
	// A snapshot from "graven snapshot" keeps them until it is dropped.
	SnapshotKeep int

	// ScrubPeriod is the time in which an open vault is verified once in the background. The default is 7 days.
	// Negative turns that off.
	ScrubPeriod time.Duration
	// ScrubRate limits what the background verification reads, in bytes a second. The default is 8 MiB.
	ScrubRate int64

	// OpenKey decrypts the file of a signing key, and SealKey encrypts the files that are written from now on; see
	// [graven/local.Passphrase]. Without them, encrypted keys cannot be used and new ones are stored in plain text.
	OpenKey func(name string, file []byte) (text []byte, err error)
	SealKey func(text []byte) (file []byte, err error)

	// Logger receives what an operator should know. If it is nil, nothing is logged.
	Logger *slog.Logger

	// MasterKey returns a secret that protects a vault's keyring, such as one from a file on another disk.
	// If it is nil, the keyring's master key is protected like a signing key: by SealKey, or only by its file's
	// permissions. An existing keyring changes its protection with [Keyring.Rotate].
	MasterKey func(vault record.VaultID) ([32]byte, error)

	// Recovering, if it is set, is called often while a vault replays its log after a crash. done of total steps are
	// complete. If it returns an error, opening the vault fails with that error; nothing is lost, and the next startup
	// recovers the vault. The last call has done == total, also after a failure, and its result is ignored. Calls for
	// different vaults may be concurrent.
	Recovering func(vault string, done, total uint64) error
}

// CreateOptions describe a new vault. The zero value creates the vault "main".
type CreateOptions struct {
	Vault  string // the name; the default is "main"
	Origin string // the log's name in checkpoints; the default is "graven.local/" and the vault's id
	Region string // optional; it is stored in the first record
}
