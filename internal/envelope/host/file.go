package host

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"path"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
	"graven/internal/storage/keeper"
)

// file is a file that the guest has open for writing. It refuses to change a sealed byte.
type file struct {
	fsx.File
	guard    *guard
	name     keeper.Name
	finished bool // it has been published, so all of it is sealed and it cannot grow
	revoked  bool // the lock under which it was opened has been released

	// A sealed prefix only grows, so a scan resumes where the last one ended.
	sealed  int64  // bytes
	records uint64 // in those bytes of a log file
}

func (f *file) Close() error {
	delete(f.guard.files, f)
	return f.File.Close()
}

// SyncBatched implements fsx.BatchSyncer.
func (f *file) SyncBatched() error { return fsx.SyncBatched(f.File) }

// StartWriteback implements fsx.WritebackStarter.
func (f *file) StartWriteback() error { return startWriteback(f.File) }

func (f *file) Reserve(off, n int64) error {
	if f.revoked {
		return denied("reserve", f.name.Full, noLock)
	}
	return f.File.Reserve(off, n)
}

// WriteAt lets bytes through that equal those in the file. Recovery writes them again because
// what it reads may never have reached the disk.
func (f *file) WriteAt(p []byte, off int64) (int, error) {
	err := f.allow("write", func(size int64) (int64, error) {
		old := make([]byte, max(0, min(int64(len(p)), size-off)))
		if err := readFull(f.File, old, off); err != nil {
			return 0, err
		}
		if same := commonPrefix(old, p); same < len(p) {
			return off + int64(same), nil
		}
		return unchanged, nil
	})
	if err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

func (f *file) Truncate(length int64) error {
	err := f.allow("truncate", func(size int64) (int64, error) {
		if length == size {
			return unchanged, nil
		}
		return min(length, size), nil
	})
	if err != nil {
		return err
	}
	return f.File.Truncate(length)
}

// unchanged is the offset of a change that leaves a file as it is.
const unchanged = math.MaxInt64

// allow decides on a change. firstChange returns its lowest offset in a file of some size.
// An append costs no read and no scan.
func (f *file) allow(op string, firstChange func(size int64) (int64, error)) error {
	if f.revoked {
		return denied(op, f.name.Full, noLock)
	}
	if !f.finished && !isLog(f.name) && !isOpenBlock(f.name) {
		return nil
	}
	size, err := f.Size()
	if err != nil {
		return err
	}
	at, err := firstChange(size)
	if err != nil || at == unchanged {
		return err
	}
	whole := f.finished
	if !whole && isLog(f.name) {
		if whole, err = f.guard.isFollowed(f.name); err != nil {
			return err
		}
	}
	switch {
	case whole:
		return denied(op, f.name.Full, "the file is sealed")
	case at >= size:
		return nil
	case isLog(f.name):
		err = f.scanRecords(size)
	default:
		f.sealed, err = framesEnd(f.File, f.sealed, size)
	}
	if err == nil && at < f.sealed {
		err = denied(op, f.name.Full, fmt.Sprintf("it would change byte %d, and the first %d bytes are sealed", at, f.sealed))
	}
	return err
}

// scanRecords extends the sealed prefix of a log file over the lines that are the next records.
// The engine's recovery never replaces such a line either.
func (f *file) scanRecords(size int64) error {
	first, _ := journal.ParseName(path.Base(f.name.Rest))
	lines := bufio.NewScanner(io.NewSectionReader(f.File, f.sealed, size-f.sealed))
	lines.Buffer(nil, record.MaxLine+1)
	lines.Split(func(data []byte, _ bool) (int, []byte, error) {
		if line, _, ok := bytes.Cut(data, []byte{'\n'}); ok {
			return len(line) + 1, line, nil
		}
		return 0, nil, nil
	})
	for lines.Scan() && isRecord(lines.Bytes(), first+f.records) {
		f.sealed += int64(len(lines.Bytes())) + 1
		f.records++
	}
	if err := lines.Err(); !errors.Is(err, bufio.ErrTooLong) {
		return err
	}
	return nil
}

func isRecord(line []byte, seq uint64) bool {
	r, err := record.Parse(line)
	return err == nil && r.Seq == seq
}

// readFull fills p from a part of a file that is known to exist.
func readFull(f io.ReaderAt, p []byte, off int64) error {
	if len(p) == 0 {
		return nil
	}
	if n, err := f.ReadAt(p, off); n < len(p) {
		return errors.Join(io.ErrUnexpectedEOF, err)
	}
	return nil
}

// commonPrefix returns how many bytes at the start of a and b are equal.
func commonPrefix(a, b []byte) int {
	n := min(len(a), len(b))
	if bytes.Equal(a[:n], b[:n]) {
		return n
	}
	i := 0
	for a[i] == b[i] {
		i++
	}
	return i
}
