package export

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"

	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/batch"
	"graven/internal/oversight/pack/layout"
	"graven/internal/util/iox"
)

// ErrStream means that a tar stream is not a complete audit package.
var ErrStream = errors.New("the stream is not a complete audit package")

// Unpack copies the tar stream of a package to a sink. It accepts only regular files with names that a package can
// have, and requires the report as the last one. It does not verify them. progress is as in [Options],
// and may be nil.
func Unpack(ctx context.Context, r io.Reader, to Sink, progress func(files int, bytes int64)) error {
	return batch.Run(ctx, writeMemory, func(q *queue) error {
		u := &unpacker{ctx: ctx, in: tar.NewReader(r), to: to, writes: q, buffer: make([]byte, 256<<10)}
		return u.run(progress)
	})
}

// maxQueuedFile is the size of the largest file that an unpacker leaves to a task.
const maxQueuedFile = 1 << 20

type unpacker struct {
	ctx    context.Context
	in     *tar.Reader
	to     Sink
	writes *queue
	buffer []byte
}

func (u *unpacker) run(progress func(files int, bytes int64)) error {
	last, size := "", int64(0)
	for files := 1; ; files++ {
		h, err := u.in.Next()
		switch {
		case err == io.EOF && last == pack.ReportFile:
			return nil
		case err == io.EOF:
			return fmt.Errorf("%w: it ends before %s", ErrStream, pack.ReportFile)
		case err != nil:
			return fmt.Errorf("%w: %w", ErrStream, err)
		case h.Typeflag != tar.TypeReg || !layout.IsName(h.Name) || isSparse(h):
			return fmt.Errorf("%w: it has the unexpected entry %.200q", ErrStream, h.Name)
		}
		err = u.file(h.Name, h.Size)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return fmt.Errorf("%w: it ends in %s", ErrStream, h.Name)
		}
		if err != nil {
			return err
		}
		last, size = h.Name, size+h.Size
		if progress != nil {
			progress(files, size)
		}
	}
}

func (u *unpacker) file(name string, size int64) error {
	if size > maxQueuedFile || !isConcurrent(u.to) {
		return u.copy(name, size)
	}
	content := make([]byte, size)
	if _, err := io.ReadFull(u.in, content); err != nil {
		return err
	}
	return u.writes.Add(size+entryBytes, func(*step) error { return putFile(u.to, name, content) })
}

func (u *unpacker) copy(name string, size int64) error {
	f, err := u.to.Create(name, size)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(iox.ContextWriter(u.ctx, f), u.in, u.buffer)
	return errors.Join(err, f.Close())
}

// isSparse reports whether a short entry would expand to a large file. [NewTar] needs no PAX record but the size and the path.
func isSparse(h *tar.Header) bool {
	return h.PAXRecords["GNU.sparse.major"] != "" || h.PAXRecords["GNU.sparse.map"] != "" || h.PAXRecords["GNU.sparse.numblocks"] != ""
}
