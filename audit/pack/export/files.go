package export

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"

	"graven/record"
)

// A file is a growing file of a package, and its hash so far.
type file struct {
	*bufio.Writer // it keeps the first error for close
	name          string
	out           io.WriteCloser
	hash          hash.Hash
}

func (w *writer) create(name string) (*file, error) {
	out, err := w.sink.Create(name, UnknownSize)
	if err != nil {
		return nil, err
	}
	h := sha256.New()
	return &file{bufio.NewWriterSize(io.MultiWriter(out, h), 64<<10), name, out, h}, nil
}

// id returns the hash of what was written so far.
func (f *file) id() (record.ID, error) {
	err := f.Flush()
	return record.ID(f.hash.Sum(nil)), err
}

// close completes the file, and writes its line of SHA256SUMS to sums.
func (f *file) close(sums io.Writer) error {
	id, err := f.id()
	if err != nil {
		return err
	}
	if err := f.out.Close(); err != nil {
		return err
	}
	return writeSum(sums, f.name, id)
}

func writeSum(sums io.Writer, name string, id record.ID) error {
	_, err := fmt.Fprintf(sums, "%x  %s\n", id[:], name)
	return err
}

// copy writes a file of a known size, and its line of SHA256SUMS to sums.
func (w *writer) copy(sums io.Writer, name string, size uint64, content io.WriterTo) error {
	out, err := w.sink.Create(name, int64(size))
	if err != nil {
		return err
	}
	h := sha256.New()
	if _, err := content.WriteTo(io.MultiWriter(out, h)); err != nil {
		return err
	}
	if err := out.Close(); err != nil {
		return err
	}
	w.files, w.bytes = w.files+1, w.bytes+int64(size)
	if w.options.Progress != nil {
		w.options.Progress(w.files, w.bytes)
	}
	return writeSum(sums, name, record.ID(h.Sum(nil)))
}

// put is copy for a file that is in memory.
func (w *writer) put(sums io.Writer, name string, content []byte) error {
	return w.copy(sums, name, uint64(len(content)), bytes.NewReader(content))
}
