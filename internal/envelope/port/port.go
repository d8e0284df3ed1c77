// Package port is the storage port of the envelope: the only way from a guest to its files.
//
// A message has an operation, two integers, input bytes and an output buffer. Its result is one
// integer: a value, or a negative [Errno]. A [Call] delivers one message and waits for its result.
// It can be a WebAssembly import, a socket ([Dial] and [Serve]) or a protected procedure call.
// [NewDisk] turns a Call into the disk that the engine needs. Package host is the other side.
//
// Invariants:
//   - No message is longer than [MaxMessage], in either direction.
//   - If a message has an output buffer, a result that is not negative counts the bytes in it.
//   - Neither side keeps a buffer of the other after the call returns.
//
// docs/format.md specifies the messages, and testdata/format/port has the vectors.
//
// Example:
//
//	disk, err := port.NewDisk(call)
//	store, err := store.Open(ctx, base.Host{Disk: disk, Now: time.Now, Rand: rand.Reader}, options)
package port

import "strconv"

// Version is the version of the port.
const Version = 1

// Limits, in bytes.
const (
	// MaxMessage bounds an encoded request or reply.
	MaxMessage = 64 << 10
	// MaxData bounds the input and the output buffer. It is a whole number of 4 KiB pages.
	MaxData = 60 << 10
	// MaxName bounds a name, and the text of a lock.
	MaxName = 1024
)

// Call delivers one message and returns its result. It must be safe for concurrent use.
type Call func(op Op, a, b int64, in, out []byte) int64

// Op is an operation. Integers and buffers that it does not use must be zero and empty.
type Op uint8

// The operations. Two strings in the input are separated by a zero byte.
const (
	OpHello    Op = iota + 1 // a: version; returns the version
	OpOpen                   // a: Rights, b: Existing, Create or CreatePrivate, in: name; returns a handle
	OpClose                  // a: handle of a file or a lock
	OpRead                   // a: handle, b: offset, out: bytes; fewer than fit mean the end of the file
	OpWrite                  // a: handle, b: offset, in: bytes
	OpSize                   // a: handle; returns the length
	OpTruncate               // a: handle, b: length
	OpSync                   // a: handle, b: SyncNow, SyncBatched or SyncStart
	OpReserve                // a: handle, b: offset, in: length in 8 bytes
	OpLink                   // in: old name, new name
	OpRename                 // in: old name, new name
	OpRemove                 // in: name
	OpMkdir                  // a: 1 if private, in: name
	OpList                   // in: folder, last name of the previous page; out: a page
	OpStat                   // in: name, out: StatBytes
	OpSyncDir                // in: folder
	OpLock                   // a: 1 if shared, in: name, text; returns a handle
	OpSpace                  // in: folder; returns 0, or 1 + the free bytes on a copy-on-write disk
)

var opNames = [...]string{
	"", "hello", "open", "close", "read", "write", "size", "truncate", "sync", "reserve",
	"link", "rename", "remove", "mkdir", "list", "stat", "syncdir", "lock", "space",
}

func (op Op) String() string {
	if op == 0 || int(op) >= len(opNames) {
		return "operation " + strconv.Itoa(int(op))
	}
	return opNames[op]
}

// Rights say what a handle can be used for. A handle never gains a right.
type Rights int64

// The rights. Every handle can be closed.
const (
	RightRead     Rights = 1 << iota // OpRead and OpSize
	RightWrite                       // OpWrite and OpReserve
	RightTruncate                    // OpTruncate
	RightSync                        // OpSync

	AllRights = RightRead | RightWrite | RightTruncate | RightSync
)

// How OpOpen finds its file.
const (
	Existing      = iota // the file must exist
	Create               // the name must be free
	CreatePrivate        // like Create, and only the owner may read the file
)

// The kinds of OpSync.
const (
	SyncNow     = iota // makes content and length durable
	SyncBatched        // promises the same, and may share work with other syncs
	SyncStart          // starts to write back, and promises nothing
)
