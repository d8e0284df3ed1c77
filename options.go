package graven

import (
	"io"
	"log/slog"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/budget"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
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
	// of fixed sizes. docs/operate/tuning.md lists what is outside the budget.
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
	// A snapshot from [Vault.Snapshot] keeps them until it is dropped.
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
	// Signer signs for vaults whose keys are not in their folders. Without it, those vaults are read-only.
	Signer Signer

	// Logger receives what an operator should know. If it is nil, nothing is logged.
	Logger *slog.Logger

	// MasterKey returns a secret that protects a vault's keyring, such as one from a file on another disk or from the
	// signer. If it is nil, the keyring's master key is protected like a signing key: by SealKey, or only by its file's
	// permissions. An existing keyring changes its protection with [Keyring.Rotate].
	MasterKey func(vault record.VaultID) ([32]byte, error)

	// Recovering, if it is set, is called often while a vault replays its log after a crash. done of total steps are
	// complete. If it returns an error, opening the vault fails with that error; nothing is lost, and the next startup
	// recovers the vault. The last call has done == total, also after a failure, and its result is ignored. Calls for
	// different vaults may be concurrent. A node of a cluster ignores the error, and finishes its recovery.
	Recovering func(vault string, done, total uint64) error
}

func (o *Options) engine() *base.Options {
	if o == nil {
		return nil
	}
	return &base.Options{
		ReadOnly: o.ReadOnly, LockWait: o.LockWait, PublishEvery: o.PublishEvery,
		BatchOps: o.BatchOps, BatchBytes: o.BatchBytes, Queue: o.Queue, CacheBytes: o.CacheBytes, Memory: o.Memory,
		SnapshotCommits: o.SnapshotCommits, SnapshotEvery: o.SnapshotEvery, SnapshotKeep: o.SnapshotKeep,
		ScrubPeriod: o.ScrubPeriod, ScrubRate: o.ScrubRate,
		OpenKey: o.OpenKey, SealKey: o.SealKey, MasterKey: o.MasterKey, Signer: o.Signer, Logger: o.Logger,
		Recovering: o.Recovering,
	}
}

// ReadKey returns the signing key in a key file, decrypted with OpenKey if necessary. name appears in errors, such as
// [ErrPassphrase].
func (o *Options) ReadKey(name string, file []byte) (skey string, err error) {
	return o.engine().ReadKey(name, file)
}

// ReadKeys returns the signing keys in a folder by the names of their files, which end in .skey. A file that other
// users can read is an error. Only packages of this module can make the argument; others use [Options.ReadKey].
func (o *Options) ReadKeys(dir fsx.Dir) (map[string]string, error) { return o.engine().ReadKeys(dir) }

// KeyFile returns the contents of the file for a signing key, encrypted with SealKey if that is set. For an empty key
// it returns nil.
func (o *Options) KeyFile(skey string) ([]byte, error) { return o.engine().KeyFile(skey) }

// CreateOptions describe a new vault. The zero value creates the vault "main".
type CreateOptions struct {
	Vault  string // the name; the default is "main"
	Origin string // the log's name in checkpoints; the default is "graven.local/" and the vault's id
	Region string // optional; it is stored in the first record
}

func (c CreateOptions) engine() base.CreateOptions {
	return base.CreateOptions{Vault: c.Vault, Origin: c.Origin, Region: c.Region}
}

// Signer signs with keys that are not in the vaults' folders; package [graven/internal/server/signer] has one. Its methods are called
// concurrently. An error that wraps [ErrNoSigner] is retried, and one that wraps [ErrRefused] is final.
type Signer interface {
	// Ready returns nil if the signer would answer now.
	Ready() error
	// VKeys returns the verifier keys of all keys that the signer has.
	VKeys() ([]string, error)
	// SignCheckpoint returns a key's signature of a checkpoint, as a signed note has it after the key's id. seconds is
	// the POSIX time for keys that cosign. prove returns the consistency proof between two sizes of the log, and fails
	// if the log is shorter.
	SignCheckpoint(key proof.VKey, head proof.Checkpoint, seconds uint64, prove func(old, size uint64) ([]merkle.Hash, error)) ([]byte, error)
	// SignDocument returns a key's signature of the message of a [record.Document], or of the report of an audit package.
	SignDocument(key proof.VKey, message []byte) (record.Sig, error)
}

// Host is all that a store uses of its environment. Package [graven/local] makes one for a directory of this machine.
// Disk, Now and Rand are required:
//
//	graven.Host{Disk: disk, Now: time.Now, After: time.After, Rand: rand.Reader}
type Host struct {
	// Disk is the store's directory.
	Disk Disk
	// Now returns the time. It may stand still or jump, because nothing is ordered by it.
	Now func() time.Time
	// After returns a channel that receives once, d later. If it is nil, nothing runs on a timer, and checkpoints are
	// published only by [Vault.Publish] and [Store.Close].
	After func(d time.Duration) <-chan time.Time
	// Rand supplies ids, salts and signing keys, so it must be cryptographically secure.
	Rand io.Reader
	// Share is set by package [graven/internal/cluster]. It gives a vault that is opened for writing the cluster's log in place
	// of its own write-ahead log. No other module can implement it.
	Share func(vault *record.Genesis, synced uint64) (base.Shared, error)
	// Owner names this process in the lock file, for whoever finds the store locked.
	Owner string
	// Close releases Disk, and may be nil. It is called when the store is closed, also after a failed open. A second
	// call must be harmless.
	Close func() error
	// Uptime names the machine's present run and says how long it has lasted, by a clock that cannot be set. A vault
	// with retention uses it to notice when Now jumps. If it is nil, every pause of more than an hour between two
	// records must be confirmed before a period can end; see [Retention.ConfirmClock].
	Uptime func() (boot string, since time.Duration)
	// Archive fills p with the bytes at an offset of an evicted block; see [Vault.Evictor]. location is that of its
	// [ArchivedBlock]. It is called concurrently, and must give up after a while. What it returns is hashed, and its
	// errors become [ErrUnavailable]. If it is nil, nothing can be evicted, and evicted values are unavailable.
	Archive func(location string, p []byte, off int64) error
}

func (h Host) engine() base.Host {
	return base.Host{Disk: h.Disk, Now: h.Now, After: h.After, Rand: h.Rand, Share: h.Share, Owner: h.Owner, Close: h.Close, Uptime: h.Uptime, Archive: h.Archive}
}

// Disk is a folder of some storage. Implement it to keep a store elsewhere than in the machine's file system:
//
//	Open(name string, mode OpenMode) (File, error) // a regular file, or ErrNotRegular
//	Link(old, new string) error                    // fs.ErrExist if new is taken; ErrNoLinks if unsupported
//	Rename(old, new string) error                  // a file replaces a file; onto a folder, fs.ErrExist
//	Remove(name string) error                      // a file, or an empty folder
//	Mkdir(name string, private bool) error         // one folder; fs.ErrExist if the name is taken
//	ReadDir(name string) ([]DirEntry, error)       // sorted by name
//	Stat(name string) (FileInfo, error)            // without following a link
//	SyncDir(name string) error                     // makes the names in a folder durable
//	Lock(name, text string) (io.Closer, error)     // exclusive, without waiting; else a *LockedError
//	LockShared(name string) (io.Closer, error)     // the same for several owners at once
//
// Names are relative to the folder and valid as in [io/fs.ValidPath]. A missing name is [io/fs.ErrNotExist]. The
// methods are called concurrently, and never create parent folders. Lock creates its file if necessary, and stores
// text in it to name the owner to others. Closing a lock releases it, and so must the end of its process.
//
// Graven's durability rests on two rules. What was written to a file must survive a power cut after a successful Sync
// of that file. What happened to a name must survive one after a successful SyncDir of its folder. After a failed Sync,
// the store assumes that nothing which was written before it is durable.
type Disk = fsx.Disk

// File is an open file of a [Disk]. It is used concurrently, and stays readable after its name is removed.
//
//	io.ReaderAt
//	io.WriterAt
//	io.Closer
//	Size() (int64, error)
//	Truncate(size int64) error   // cuts the file, or extends it with zeros
//	Sync() error                 // makes the contents and the length durable
//	Reserve(off, n int64) error  // allocates space without changing the length, or ErrNoSpace; it may do nothing
type File = fsx.File

// DirEntry is a name in a folder of a [Disk]. It has the fields Name, Dir and Regular.
type DirEntry = fsx.Entry

// FileInfo describes a name of a [Disk]. It has the fields Size, Dir and Regular, and Private if only the owner has
// any right to it.
type FileInfo = fsx.Info

// LockedError is what a [Disk] returns for a lock that is held. It has the fields Name and Owner, and matches [ErrLocked].
type LockedError = fsx.LockedError

// OpenMode says how a [Disk] opens a file.
type OpenMode = fsx.Mode

// The modes of opening a file. Creating fails with [io/fs.ErrExist] if the name is taken.
const (
	OpenRead          OpenMode = fsx.Read
	OpenReadWrite     OpenMode = fsx.ReadWrite
	OpenCreate        OpenMode = fsx.Create
	OpenCreatePrivate OpenMode = fsx.CreatePrivate // only the owner may read the file
)

// Errors that a [Disk] wraps, so that the store can tell them from failures.
var (
	// ErrNoSpace means that the storage is full. The store refuses the write with [ErrFull], and stays usable.
	ErrNoSpace = fsx.ErrNoSpace
	// ErrNotRegular means that a name which was opened is not a regular file.
	ErrNotRegular = fsx.ErrNotRegular
)
