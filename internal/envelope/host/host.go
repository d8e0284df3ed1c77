package host

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"

	"graven/internal/envelope/port"
	"graven/internal/storage/fsx"
)

// Options are a host's settings. The zero value is useful.
type Options struct {
	// MaxHandles is how many files and locks the guest can have open. The default is 1,024.
	MaxHandles int
	// Report receives the reason for each message that the rules refuse or the device fails, because
	// the guest gets only a number. It may be nil, and must not call the host.
	Report func(error)
}

// Host answers the messages of one guest. It is safe for concurrent use, and handles one message at a
// time. Only a sync, which changes no byte and no name, runs concurrently with other messages.
type Host struct {
	options Options

	mu      sync.Mutex // guards the fields below, and is held from a check to the change that it allows
	disk    fsx.Disk   // under the rules
	handles map[int64]*handle
	last    int64 // the newest handle; none is used twice
	closed  bool
}

// handle is an entry of the table: a file or a lock.
type handle struct {
	closer io.Closer
	file   fsx.File // nil for a lock, which has no rights
	rights port.Rights
	syncs  sync.WaitGroup // those under way
}

// Close waits for the syncs, since a closed descriptor could become that of another file.
func (h *handle) Close() error {
	h.syncs.Wait()
	return h.closer.Close()
}

// New returns a host for the store in the top folder of disk. The store and its vaults must exist,
// because a guest cannot create keys. The guest takes the store's lock itself.
func New(disk fsx.Disk, o Options) *Host { return newHost(newGuard(disk), o) }

func newHost(disk fsx.Disk, o Options) *Host {
	if o.MaxHandles <= 0 {
		o.MaxHandles = 1024
	}
	return &Host{disk: disk, options: o, handles: map[int64]*handle{}}
}

// Close closes the guest's files and releases its locks, as the end of a process does. It syncs
// nothing and leaves the disk open. Later messages fail.
func (h *Host) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var errs []error
	for _, open := range h.handles {
		errs = append(errs, open.Close())
	}
	h.handles, h.closed = nil, true
	return errors.Join(errs...)
}

// Call is a [port.Call]. The guest must not be able to change in while Call runs. If the guest
// shares that memory and has a second thread, pass a copy.
func (h *Host) Call(op port.Op, a, b int64, in, out []byte) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	result, err := h.answer(op, a, b, in, out)
	if err == nil {
		return result
	}
	errno := port.ErrnoOf(err)
	if h.options.Report != nil && (errno == port.ErrDenied || errno == port.ErrIO) {
		h.options.Report(err)
	}
	return int64(errno)
}

// The parts of a message that an operation uses.
const (
	usesA = 1 << iota
	usesB
	usesIn
	usesOut
)

// shapes has the parts that each operation uses, and for one on a file the right that it needs.
var shapes = [...]struct {
	uses  int
	right port.Rights
}{
	port.OpHello:    {uses: usesA},
	port.OpOpen:     {uses: usesA | usesB | usesIn},
	port.OpClose:    {uses: usesA},
	port.OpRead:     {usesA | usesB | usesOut, port.RightRead},
	port.OpWrite:    {usesA | usesB | usesIn, port.RightWrite},
	port.OpSize:     {usesA, port.RightRead},
	port.OpTruncate: {usesA | usesB, port.RightTruncate},
	port.OpSync:     {usesA | usesB, port.RightSync},
	port.OpReserve:  {usesA | usesB | usesIn, port.RightWrite},
	port.OpLink:     {uses: usesIn},
	port.OpRename:   {uses: usesIn},
	port.OpRemove:   {uses: usesIn},
	port.OpMkdir:    {uses: usesA | usesIn},
	port.OpList:     {uses: usesIn | usesOut},
	port.OpStat:     {uses: usesIn | usesOut},
	port.OpSyncDir:  {uses: usesIn},
	port.OpLock:     {uses: usesA | usesIn},
	port.OpSpace:    {uses: usesIn},
}

func wellFormed(op port.Op, a, b int64, in, out []byte) bool {
	if op == 0 || int(op) >= len(shapes) || len(in) > port.MaxData || len(out) > port.MaxData {
		return false
	}
	uses := shapes[op].uses
	return (a == 0 || uses&usesA != 0) && (b == 0 || uses&usesB != 0) &&
		(len(in) == 0 || uses&usesIn != 0) && (len(out) == 0 || uses&usesOut != 0)
}

func (h *Host) answer(op port.Op, a, b int64, in, out []byte) (int64, error) {
	switch {
	case h.closed:
		return 0, fmt.Errorf("%s after the host was closed: %w", op, port.ErrIO)
	case !wellFormed(op, a, b, in, out):
		return 0, port.ErrMessage
	case op == port.OpHello && a != port.Version:
		return 0, port.ErrVersion
	case op == port.OpHello:
		return port.Version, nil
	case op != port.OpClose && shapes[op].right == 0:
		return h.onName(op, a, b, in, out)
	}
	open := h.handles[a]
	switch {
	case open == nil:
		return 0, port.ErrHandle
	case op == port.OpClose:
		delete(h.handles, a)
		return 0, open.Close()
	case open.rights&shapes[op].right == 0:
		return 0, port.ErrRights
	case op == port.OpSync:
		open.syncs.Add(1)
		h.mu.Unlock()
		defer h.mu.Lock()
		defer open.syncs.Done()
	}
	return onFile(open.file, op, b, in, out)
}

// onFile does an operation on an open file.
func onFile(f fsx.File, op port.Op, b int64, in, out []byte) (int64, error) {
	if b < 0 || b > math.MaxInt64-port.MaxData {
		return 0, port.ErrInvalid
	}
	switch op {
	case port.OpRead:
		n, err := f.ReadAt(out, b)
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return int64(n), err
	case port.OpWrite:
		_, err := f.WriteAt(in, b)
		return 0, err
	case port.OpSize:
		return f.Size()
	case port.OpTruncate:
		return 0, f.Truncate(b)
	case port.OpReserve:
		if len(in) != 8 {
			return 0, port.ErrMessage
		}
		n := int64(binary.BigEndian.Uint64(in))
		if n < 0 || b > math.MaxInt64-n {
			return 0, port.ErrInvalid
		}
		return 0, f.Reserve(b, n)
	default:
		return 0, syncFile(f, b)
	}
}

func syncFile(f fsx.File, kind int64) error {
	switch kind {
	case port.SyncNow:
		return f.Sync()
	case port.SyncBatched:
		return fsx.SyncBatched(f)
	case port.SyncStart:
		return startWriteback(f)
	}
	return port.ErrMessage
}

func startWriteback(f fsx.File) error {
	if w, ok := f.(fsx.WritebackStarter); ok {
		return w.StartWriteback()
	}
	return nil
}

// onName does an operation whose input begins with a name.
func (h *Host) onName(op port.Op, a, b int64, in, out []byte) (int64, error) {
	name, second, two := strings.Cut(string(in), "\x00")
	moves := op == port.OpLink || op == port.OpRename
	if two != (moves || op == port.OpList || op == port.OpLock) || op != port.OpOpen && a != 0 && a != 1 {
		return 0, port.ErrMessage
	}
	if len(name) > port.MaxName || len(second) > port.MaxName || fsx.CheckName("", name) != nil || moves && fsx.CheckName("", second) != nil {
		return 0, port.ErrInvalid
	}
	switch op {
	case port.OpOpen:
		return h.open(name, port.Rights(a), b)
	case port.OpLock:
		return h.lock(name, second, a == 1)
	case port.OpLink:
		return 0, h.disk.Link(name, second)
	case port.OpRename:
		return 0, h.disk.Rename(name, second)
	case port.OpRemove:
		return 0, h.disk.Remove(name)
	case port.OpMkdir:
		return 0, h.disk.Mkdir(name, a == 1)
	case port.OpList:
		return h.list(name, second, out)
	case port.OpStat:
		return h.stat(name, out)
	case port.OpSpace:
		return h.space(name)
	default:
		h.mu.Unlock()
		defer h.mu.Lock()
		return 0, h.disk.SyncDir(name)
	}
}

func (h *Host) open(name string, rights port.Rights, how int64) (int64, error) {
	mode := fsx.Read
	switch {
	case rights&^port.AllRights != 0, how < port.Existing, how > port.CreatePrivate:
		return 0, port.ErrMessage
	case len(h.handles) >= h.options.MaxHandles:
		return 0, port.ErrTooManyFiles
	case how == port.Create:
		mode = fsx.Create
	case how == port.CreatePrivate:
		mode = fsx.CreatePrivate
	case rights&(port.RightWrite|port.RightTruncate) != 0:
		mode = fsx.ReadWrite
	}
	f, err := h.disk.Open(name, mode)
	if err != nil {
		return 0, err
	}
	return h.add(&handle{closer: f, file: f, rights: rights}), nil
}

func (h *Host) lock(name, text string, shared bool) (int64, error) {
	if len(h.handles) >= h.options.MaxHandles {
		return 0, port.ErrTooManyFiles
	}
	var lock io.Closer
	var err error
	if shared {
		lock, err = h.disk.LockShared(name)
	} else {
		lock, err = h.disk.Lock(name, text)
	}
	if err != nil {
		return 0, err
	}
	return h.add(&handle{closer: lock}), nil
}

func (h *Host) add(open *handle) int64 {
	h.last++
	h.handles[h.last] = open
	return h.last
}

// list writes the page of the entries after a name. It keeps nothing between two pages.
func (h *Host) list(folder, after string, out []byte) (int64, error) {
	if len(out) < port.MinPage {
		return 0, port.ErrMessage
	}
	entries, err := h.disk.ReadDir(folder)
	if err != nil {
		return 0, err
	}
	entries = slices.DeleteFunc(entries, func(e fsx.Entry) bool { return e.Name <= after })
	return int64(port.PutPage(out, entries)), nil
}

func (h *Host) stat(name string, out []byte) (int64, error) {
	if len(out) != port.StatBytes {
		return 0, port.ErrMessage
	}
	info, err := h.disk.Stat(name)
	if err != nil {
		return 0, err
	}
	port.PutStat(out, info)
	return port.StatBytes, nil
}

func (h *Host) space(folder string) (int64, error) {
	copies, free, err := copyOnWrite(h.disk, folder)
	if !copies {
		return 0, err
	}
	return 1 + min(max(free, 0), math.MaxInt64-1), err
}

func copyOnWrite(disk fsx.Disk, folder string) (copies bool, free int64, err error) {
	if c, ok := disk.(fsx.CopyOnWriter); ok {
		return c.CopyOnWrite(folder)
	}
	return false, 0, nil
}
