// Package steady reads a file and fails if the file changed meanwhile.
//
// A file that is rewritten while it is read yields a mix of old and new bytes that never existed on
// disk. Signing such a mix would certify a file that nobody had. A [Reader] therefore returns
// [ErrChanged] in place of [io.EOF], so a caller that reads to the end cannot miss the change.
//
// Size and modification time reveal most changes. They miss a write in the same clock tick as the
// one before it, a long write that began before the read, and a write through a memory mapping. All
// of these leave a recent timestamp, so a recently changed file is read twice and compared.
package steady

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"time"
)

// ErrChanged reports a file that changed while it was read.
var ErrChanged = errors.New("it changed while it was read")

// recent is how young a timestamp must be for the file to be read twice. Linux updates the time of a
// mapped file when a clean page is written to, and cleans pages after about 30 seconds.
const recent = time.Minute

// A Reader reads a regular file from its current offset to its end.
type Reader struct {
	f      *os.File
	before fs.FileInfo // nil until the first read
	began  time.Time
	offset int64 // where the read began
	n      int64
	sum    maphash.Hash
	err    error
}

// NewReader returns a Reader for f, which must be a regular file. Changes count from the first read.
func NewReader(f *os.File) *Reader { return &Reader{f: f} }

// Read implements [io.Reader]. Errors name the file.
func (r *Reader) Read(p []byte) (n int, err error) {
	if r.before == nil && r.err == nil {
		r.err = r.begin()
	}
	if r.err != nil {
		return 0, r.err
	}
	n, r.err = r.f.Read(p)
	r.n += int64(n)
	_, _ = r.sum.Write(p[:n]) // it never fails
	if errors.Is(r.err, io.EOF) {
		var again maphash.Hash
		again.SetSeed(r.sum.Seed())
		if err := r.check(&again, r.sum.Sum(nil)); err != nil {
			r.err = err
		}
	}
	return n, r.err
}

// Section is for a caller that needs random access, such as a resumable upload. It returns the rest
// of the file, or nil if its size is not known. After reading the section, call [Reader.Confirm].
func (r *Reader) Section() (*io.SectionReader, error) {
	if err := r.begin(); err != nil || generated(r.f) {
		return nil, err
	}
	r.n = max(r.before.Size()-r.offset, 0)
	return io.NewSectionReader(r.f, r.offset, r.n), nil
}

// Confirm returns [ErrChanged] if the file changed since [Reader.Section]. The argument is the
// SHA-256 of what the caller read.
func (r *Reader) Confirm(sum [sha256.Size]byte) error { return r.check(sha256.New(), sum[:]) }

// Close closes the file.
func (r *Reader) Close() error { return r.f.Close() }

func (r *Reader) begin() (err error) {
	r.began = time.Now()
	r.offset, _ = r.f.Seek(0, io.SeekCurrent) // some files in /proc cannot seek; they start at 0
	r.before, err = r.f.Stat()
	return err
}

// check runs after the file was read to its end. It may read the file again into the new hash h,
// which must then give sum.
func (r *Reader) check(h hash.Hash, sum []byte) error {
	after, err := r.f.Stat()
	if err != nil {
		return err
	}
	changed := fmt.Errorf("%s: %w", r.f.Name(), ErrChanged)
	if after.Size() != r.before.Size() || !after.ModTime().Equal(r.before.ModTime()) {
		return changed
	}
	old := r.began.Add(-recent)
	if after.ModTime().Before(old) && ChangeTime(r.f).Before(old) {
		return nil
	}
	if r.offset+r.n != after.Size() && generated(r.f) {
		return nil // the kernel produces new text for each read
	}
	buffer := make([]byte, min(r.n+1, 256<<10))
	if _, err := io.CopyBuffer(h, io.NewSectionReader(r.f, r.offset, r.n+1), buffer); err != nil {
		return err
	}
	if !bytes.Equal(h.Sum(nil), sum) {
		return changed
	}
	return nil
}
