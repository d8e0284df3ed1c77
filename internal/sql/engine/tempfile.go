package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"

	"graven/internal/sql/sqlstate"
)

// TempFile is a temporary file like those of SQLite's sorter: it is in the same directory, it is encrypted under a key
// that exists only in memory, and the system removes it when it is closed or the process ends. Only the disk bounds its
// size. It is safe for concurrent use.
type TempFile struct {
	mu     sync.Mutex
	raw    osFile      // guarded by mu
	cipher *cipherFile // guarded by mu; nil after Close
}

// maxTransfer is the most that one call of SQLite's VFS reads or writes. Its writes must be below 128 KiB.
const maxTransfer = 64 << 10

// TempFile creates a temporary file in the directory that [ErrTempDir] describes.
func (e *Engine) TempFile() (*TempFile, error) {
	const flags = sqlite3.SQLITE_OPEN_TEMP_JOURNAL | sqlite3.SQLITE_OPEN_READWRITE | sqlite3.SQLITE_OPEN_CREATE |
		sqlite3.SQLITE_OPEN_EXCLUSIVE | sqlite3.SQLITE_OPEN_DELETEONCLOSE
	d, tls := e.disk, libc.NewTLS()
	file := libc.Xcalloc(tls, 1, libc.Tsize_t(d.end+8))
	if file == 0 {
		tls.Close()
		return nil, ErrMemory
	}
	if d.opens(tls, sqlite3.Xsqlite3_vfs_find(tls, 0), 0, file, flags, 0) != sqlite3.SQLITE_OK {
		libc.Xfree(tls, file)
		tls.Close()
		return nil, errors.New("no temporary directory is writable")
	}
	return &TempFile{raw: osFile{d, tls, file}, cipher: d.cipherOf(file)}, nil
}

// ReadAt fills p, or fails.
func (f *TempFile) ReadAt(p []byte, at int64) (int, error) {
	return f.transfer((*cipherFile).read, p, at)
}

// WriteAt implements [io.WriterAt]. It fails with [sqlstate.DiskFull] if the disk is full.
func (f *TempFile) WriteAt(p []byte, at int64) (int, error) {
	return f.transfer((*cipherFile).write, p, at)
}

func (f *TempFile) transfer(do func(*cipherFile, rawFile, []byte, int64) int32, p []byte, at int64) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cipher == nil {
		return 0, fs.ErrClosed
	}
	for part := range slices.Chunk(p, maxTransfer) {
		switch code := do(f.cipher, f.raw, part, at+int64(n)); code {
		case sqlite3.SQLITE_OK:
			n += len(part)
		case sqlite3.SQLITE_FULL:
			return n, sqlstate.New(sqlstate.DiskFull, "the disk is full")
		default:
			return n, fmt.Errorf("input or output error at offset %d (SQLite code %d)", at+int64(n), code)
		}
	}
	return n, nil
}

// Close removes the file. Nothing in it matters any more, so the error is always nil.
func (f *TempFile) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cipher != nil {
		f.cipher = nil
		f.raw.disk.shuts(f.raw.tls, f.raw.file)
		libc.Xfree(f.raw.tls, f.raw.file)
		f.raw.tls.Close()
	}
	return nil
}
