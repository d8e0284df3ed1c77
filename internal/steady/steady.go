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
	"errors"
	"fmt"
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
		if err := r.check(); err != nil {
			r.err = err
		}
	}
	return n, r.err
}

// Section is for a caller that must read the file more than once, such as a resumable upload. It
// returns the rest of the file, or nil if its size is not known. The caller compares its own passes
// over the section, and then calls [Reader.Unchanged].
func (r *Reader) Section() (*io.SectionReader, error) {
	if err := r.begin(); err != nil || generated(r.f) {
		return nil, err
	}
	return io.NewSectionReader(r.f, r.offset, max(r.before.Size()-r.offset, 0)), nil
}

// Unchanged returns [ErrChanged] if the file's size or modification time differs from what it was
// at the first read.
func (r *Reader) Unchanged() error {
	after, err := r.f.Stat()
	if err == nil && (after.Size() != r.before.Size() || !after.ModTime().Equal(r.before.ModTime())) {
		return r.changed()
	}
	return err
}

func (r *Reader) changed() error { return fmt.Errorf("%s: %w", r.f.Name(), ErrChanged) }

// Close closes the file.
func (r *Reader) Close() error { return r.f.Close() }

func (r *Reader) begin() (err error) {
	r.began = time.Now()
	r.offset, _ = r.f.Seek(0, io.SeekCurrent) // some files in /proc cannot seek; they start at 0
	r.before, err = r.f.Stat()
	return err
}

// check runs at the end of the file.
func (r *Reader) check() error {
	if err := r.Unchanged(); err != nil {
		return err
	}
	old := r.began.Add(-recent)
	if r.before.ModTime().Before(old) && changeTime(r.f).Before(old) {
		return nil
	}
	if r.offset+r.n != r.before.Size() && generated(r.f) {
		return nil // the kernel makes the text anew for each read
	}
	var again maphash.Hash
	again.SetSeed(r.sum.Seed())
	buffer := make([]byte, min(r.n+1, 256<<10))
	n, err := io.CopyBuffer(&again, io.NewSectionReader(r.f, r.offset, r.n+1), buffer)
	if err != nil {
		return err
	}
	if n != r.n || again.Sum64() != r.sum.Sum64() {
		return r.changed()
	}
	return nil
}
