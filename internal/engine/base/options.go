package base

import (
	"io"
	"log/slog"
	"time"

	"graven/internal/engine/budget"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// Host is what the hall may touch: nothing else reaches it from outside. The
// package graven/internal/local makes one for a directory of this machine.
type Host struct {
	// Disk is the store's directory.
	Disk fsx.Disk
	// Now tells the time. It may stand still or jump: nothing is ordered by it.
	Now func() time.Time
	// After returns a channel that receives once, d later. Nil: nothing happens
	// on its own; checkpoints are published only on Publish and Close.
	After func(d time.Duration) <-chan time.Time
	// Rand gives vault ids, keys and WAL salts. It must be fit for keys.
	Rand io.Reader
	// Share, if it is set, gives the vaults that are opened for writing the log of a cluster
	// in place of one of their own. What ends at or below synced, a number of records, is synced
	// in the vault's log and blocks, and its Read need not return it.
	Share func(vault *record.Genesis, synced uint64) (Shared, error)
	// Owner names this process in the lock file, for the people it keeps out.
	Owner string
	// Close, if there is one, gives Disk back. It is called when a store was closed, also
	// one that could not be opened whole; a second call must do no harm.
	Close func() error
	// Uptime names the machine's present run, and says how long it has lasted. It may be nil.
	Uptime func() (boot string, since time.Duration)
	// Archive reads evicted blocks. It may be nil.
	Archive func(location string, p []byte, off int64) error
	// Handles bounds the block files that the vaults keep open. The store sets it.
	Handles *block.Handles
	// Units verifies ranges of large values for all vaults. The store sets it.
	Units *block.Units
}

// Options are a store's settings. The zero value is useful.
type Options struct {
	// ReadOnly opens for reading. If no process holds the store, vaults are
	// recovered if that is needed and read whole; if one does, a vault is seen
	// as its newest published checkpoint says.
	ReadOnly bool
	// LockWait is how long Open waits for a store that another process holds.
	LockWait time.Duration
	// PublishEvery is the longest time between a commit and the published
	// checkpoint that covers it. Default: one second.
	PublishEvery time.Duration
	// BatchOps and BatchBytes close a group with the transaction that reaches
	// one of them. Defaults: 4,096 ops, 8 MiB.
	BatchOps   int
	BatchBytes int
	// Queue is how many transactions may wait. Default: 65,536, or fewer with a small Budget.
	Queue int
	// CacheBytes is the memory, in bytes, for pages of the index and of the state, of each
	// open vault. Default: 128 MiB. Reads are fastest when what they want fits:
	// about 130 bytes a key and value in the index, 180 a key in the state, for proofs.
	CacheBytes int64
	// Memory is the size of Budget in bytes; 0: there is none. WithDefaults creates Budget, which copies of its result share.
	Memory int64
	Budget *budget.Budget
	// SharedCache is set by WithDefaults if the vaults use the cache of Budget, and not one of CacheBytes each.
	SharedCache bool
	// SnapshotCommits and SnapshotEvery say when a vault makes a snapshot by itself:
	// so many commits after the last one, or so long by the times of the records, if
	// there was a transaction since. Defaults: 10,000 and 24 hours; below 0: never.
	SnapshotCommits int
	SnapshotEvery   time.Duration
	// StateEvery is how long after the last ones state pages are written, by the times of the records. They shorten a
	// startup as a snapshot does. The blocks of classes in which only a disposal destroys a value end as often.
	// It is 5 minutes if SnapshotEvery has its default, and otherwise 0: never.
	StateEvery time.Duration
	// SnapshotKeep is of how many of these snapshots, the newest, the state pages and
	// the lists of pinned files are kept. Default: 2. It is fewer while the pages that
	// they alone need take more than an eighth of those of the newest state, and more
	// than 4 MiB. Those that were asked for keep theirs until they are dropped.
	SnapshotKeep int
	// ScrubPeriod is the time in which an open vault is read again as a whole, to
	// find what has rotted. Default: 7 days. Negative: it is not.
	ScrubPeriod time.Duration
	// ScrubRate bounds what that reads, in bytes a second. Default: 8 MiB.
	ScrubRate int64
	// OpenKey decrypts the file of a signing key that is encrypted, SealKey encrypts those that are
	// written from now on: see [graven/internal/local.Passphrase]. Nil: none can be opened; they are plain.
	OpenKey func(name string, file []byte) (text []byte, err error)
	SealKey func(text []byte) (file []byte, err error)
	// Signer signs for the vaults whose signing keys are not in their folders. Nil: they are read-only.
	Signer Signer
	// Logger receives what an operator should know. Nil: nothing is logged.
	Logger *slog.Logger
	// MasterKey returns the external key that protects a vault's keyring. It may be nil.
	MasterKey func(vault record.VaultID) ([32]byte, error)

	// Recovering, if it is set, is called often while a vault replays its log after a crash. done of total steps are
	// complete. If it returns an error, opening the vault fails with that error; nothing is lost, and the next startup
	// recovers the vault. The last call has done == total, also after a failure, and its result is ignored. Calls for
	// different vaults may be concurrent. A node of a cluster ignores the error, and finishes its recovery.
	Recovering func(vault string, done, total uint64) error

	// WALBytes is the size of a write-ahead log file: 8 MiB, less in tests. It
	// may not grow while a vault lives.
	WALBytes int64
	// StateBytes is how many bytes of nodes, about, the committer's state may hold
	// beyond its pages before they are written: 32 MiB, less in tests.
	StateBytes int64
	// StatePuts is how many puts make pages due: 65,536, less in tests. A restart behind a
	// crash has up to twice as many to put once more.
	StatePuts int
	// ClosePuts is how many puts behind the last pages make a clean end write
	// pages: 1,024, less in tests. Fewer are not worth the syncs.
	ClosePuts int
	// SaveOps is how many ops of the unfinished run, after those that are saved, make a clean end save its
	// index: 1,024, less in tests.
	SaveOps int
	// CloseRecords is after how many records a clean close writes state pages, however few puts they have: 4,096.
	CloseRecords int
	// SnapshotBytes is how much the pages for the sake of snapshots may take in any
	// case: 4 MiB, less in tests.
	SnapshotBytes uint64
	// Scripted vaults have no goroutines of their own: tests drive each step.
	Scripted bool
}

func (o Options) WithDefaults() Options {
	set := func(v *int, d int) {
		if *v <= 0 {
			*v = d
		}
	}
	set(&o.BatchOps, 4096)
	set(&o.BatchBytes, 8<<20)
	o.BatchBytes = min(o.BatchBytes, 512<<20) // a group's frame in the WAL stays below its limit
	if o.Memory = memoryInUse(o.Memory); o.Memory > 0 && o.Budget == nil {
		o.Budget, o.SharedCache = budget.New(o.Memory), o.CacheBytes <= 0
	}
	if o.Budget != nil {
		set(&o.Queue, o.Budget.ForQueue())
	}
	set(&o.Queue, 65536)
	if o.CacheBytes <= 0 {
		o.CacheBytes = 128 << 20
	}
	if o.PublishEvery <= 0 {
		o.PublishEvery = time.Second
	}
	if o.ScrubPeriod == 0 {
		o.ScrubPeriod = 7 * 24 * time.Hour
	}
	if o.ScrubRate <= 0 {
		o.ScrubRate = 8 << 20
	}
	if o.WALBytes <= 0 {
		o.WALBytes = 8 << 20
	}
	if o.StateBytes <= 0 {
		if o.StateBytes = 32 << 20; o.Budget != nil {
			o.StateBytes = min(o.StateBytes, o.Budget.ForChanges()/2)
		}
	}
	set(&o.StatePuts, 65536)
	set(&o.ClosePuts, 1024)
	set(&o.CloseRecords, 4096)
	set(&o.SaveOps, 1024)
	if o.SnapshotCommits == 0 {
		o.SnapshotCommits = 10_000
	}
	if o.SnapshotEvery == 0 {
		o.SnapshotEvery, o.StateEvery = 24*time.Hour, 5*time.Minute
	}
	set(&o.SnapshotKeep, 2)
	if o.SnapshotBytes == 0 {
		o.SnapshotBytes = 4 << 20
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// CreateOptions describe a new vault. The zero value makes the vault "main".
type CreateOptions struct {
	Vault  string // name; default "main"
	Origin string // C2SP origin of the log; default "graven.local/<vault id>"
	Region string // optional, recorded in genesis

	// Genesis lets tests set what is fixed at creation.
	Genesis func(*record.Genesis) `json:"-"`
}

const NoLimit = ^uint64(0)
