package export

import (
	"bufio"
	"context"
	"crypto/sha256"
	"hash"
	"io"
	"path"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/oversight/pack/batch"
	"graven/internal/util/iox"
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
	w.files++
	h := sha256.New()
	return &file{bufio.NewWriterSize(io.MultiWriter(out, h), 64<<10), name, out, h}, nil
}

// append adds lines. If there are none, f may be nil.
func (f *file) append(lines []byte) (err error) {
	if len(lines) > 0 {
		_, err = f.Write(lines)
	}
	return err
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
	_, err := io.WriteString(sums, id.Hex()+"  "+name+"\n")
	return err
}

type (
	queue = batch.Queue[struct{}]
	step  = batch.Step[struct{}]
)

// The bytes that each stage of the work may hold.
const (
	recordMemory = 8 << 20
	readMemory   = 12 << 20
	writeMemory  = 24 << 20
)

// put writes a file that is in memory, and its line of SHA256SUMS to sums.
func (w *writer) put(sums io.Writer, name string, content []byte) error {
	if err := putFile(w.sink, name, content); err != nil {
		return err
	}
	return w.written(sums, name, uint64(len(content)), record.IDOf(content))
}

// putIn is put for a task. id is the hash of the content.
func (w *writer) putIn(s *step, sums io.Writer, name string, content []byte, id record.ID) error {
	if err := deliver(s, w.sink, name, content); err != nil {
		return err
	}
	size := uint64(len(content))
	s.Then(func() error { return w.written(sums, name, size, id) })
	return nil
}

// deliver gives a file to a sink. The task does as much of that as the sink allows.
func deliver(s *step, sink Sink, name string, content []byte) error {
	if isConcurrent(sink) {
		return putFile(sink, name, content)
	}
	if archive, is := sink.(*Archive); is && archive.zip != nil {
		return archive.zip.deliver(s, path.Join(archive.top, name), content)
	}
	s.Then(func() error { return putFile(sink, name, content) })
	return nil
}

// isConcurrent reports whether tasks may use a sink.
func isConcurrent(sink Sink) bool {
	_, is := sink.(*Folder)
	return is
}

func putFile(sink Sink, name string, content []byte) error {
	out, err := sink.Create(name, int64(len(content)))
	if err != nil {
		return err
	}
	if _, err := out.Write(content); err != nil {
		return err
	}
	return out.Close()
}

// copyFile writes a value that is not in memory, and returns its hash.
func copyFile(ctx context.Context, sink Sink, name string, value *ledger.Value) (id record.ID, err error) {
	out, err := sink.Create(name, int64(value.Size()))
	if err != nil {
		return id, err
	}
	h := sha256.New()
	if _, err := value.WriteTo(iox.ContextWriter(ctx, io.MultiWriter(out, h))); err != nil {
		return id, err
	}
	return record.ID(h.Sum(nil)), out.Close()
}

// written counts a file, and writes its line of SHA256SUMS to sums.
func (w *writer) written(sums io.Writer, name string, size uint64, id record.ID) error {
	w.files, w.bytes = w.files+1, w.bytes+int64(size)
	if w.options.Progress != nil {
		w.options.Progress(w.files, w.bytes)
	}
	return writeSum(sums, name, id)
}
