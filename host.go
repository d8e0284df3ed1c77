package graven

import (
	"io"
	"time"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
)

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
	// Owner names this process in the lock file, for whoever finds the store locked.
	Owner string
	// Close releases Disk, and may be nil. It is called when the store is closed, also after a failed open. A second
	// call must be harmless.
	Close func() error
	// Uptime names the machine's present run and says how long it has lasted, by a clock that cannot be set. A vault
	// with retention uses it to notice when Now jumps. If it is nil, every pause of more than an hour between two
	// records must be confirmed before a period can end.
	Uptime func() (boot string, since time.Duration)
}

func (h Host) engine() base.Host {
	return base.Host{Disk: h.Disk, Now: h.Now, After: h.After, Rand: h.Rand, Owner: h.Owner, Close: h.Close, Uptime: h.Uptime}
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
