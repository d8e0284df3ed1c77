package admin

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/klauspost/compress/zstd"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/util/iox"
	"graven/internal/util/oserr"
)

// A backup as a stream is a tar archive in zstd: backup.txt, then every file that
// it lists, with no folders of their own. Unpacked into a directory it is a backup
// there, from which the next one can go on.

// With several vaults the archive begins with their list. The vaults follow in the order of the list,
// each in its folder and with its backup.txt first.

// toStream writes a backup to standard output. It returns only errors that end the command.
func (b *backupRun) toStream(ctx context.Context) error {
	if err := b.a.KeepOutputPrivate(); err != nil {
		return err
	}
	out := &iox.ErrWriter{W: b.a.Out}
	err := b.writeArchive(ctx, out)
	if oserr.Is(out.Err, syscall.ENOSPC) {
		return cli.WithHint(err, "Free some disk space and run the backup again. The output so far is incomplete and cannot be restored.")
	}
	return err
}

func (b *backupRun) writeArchive(ctx context.Context, out *iox.ErrWriter) error {
	buffered := bufio.NewWriterSize(out, 1<<20)
	z, err := zstd.NewWriter(buffered, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	t := &tarStream{ctx: ctx, w: tar.NewWriter(z)}
	list := backupset.NewList(b.names[0], b.names...)
	if b.several {
		text := list.Text()
		if _, err := t.File(backupset.ListFile, int64(len(text)), false); err != nil {
			return err
		}
		if _, err := t.Write(text); err != nil {
			return err
		}
	}
	b.progress = b.a.NewVaultsProgress("backed up", list, func(name string) int64 { return b.info[name].LogBytes + b.info[name].BlockBytes })
	for _, name := range list {
		t.folder = list.Path(name)
		r, err := b.vault(ctx, name, func(name string, o backup.Options) (*backup.Report, error) {
			return b.source.stream(ctx, name, t, o)
		})
		if err == nil {
			continue
		}
		if !b.several || out.Err != nil || endsCommand(ctx, err) {
			return backupAdvice(err, r) // the archive is not ended, so that nobody takes it for complete
		}
		b.fail(name, backupAdvice(err, r))
		if err := t.pad(); err != nil {
			return err
		}
	}
	return errors.Join(t.w.Close(), z.Close(), buffered.Flush())
}

// tarStream is a [backup.Stream].
type tarStream struct {
	ctx    context.Context
	w      *tar.Writer
	folder string // of the present vault
	left   int64  // bytes that the present file still lacks
}

// File implements [backup.Stream].
func (t *tarStream) File(name string, size int64, private bool) (io.Writer, error) {
	mode := int64(0o644)
	if private {
		mode = 0o600
	}
	t.left = size
	// Without times and owners: the same vault gives the same bytes.
	return t, t.w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: path.Join(t.folder, name), Size: size, Mode: mode, Format: tar.FormatPAX})
}

func (t *tarStream) Write(p []byte) (int, error) {
	if err := t.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := t.w.Write(p)
	t.left -= int64(n)
	return n, err
}

// pad fills the file of a vault that failed with zeros, so that the next vault can follow. A restore
// refuses the failed vault, because its files do not match its manifest.
func (t *tarStream) pad() error {
	zeros := make([]byte, 64<<10)
	for t.left > 0 {
		if _, err := t.Write(zeros[:min(t.left, int64(len(zeros)))]); err != nil {
			return err
		}
	}
	return nil
}

// tarSource is a [backup.Reader].
type tarSource struct {
	r   *tar.Reader
	raw io.Reader // what r reads from
	// headers limits what r reads between two files. It may be nil.
	headers *allowance
}

// Next implements [backup.Reader].
func (t *tarSource) Next() (string, io.Reader, error) {
	t.headers.set(maxBetweenFiles)
	h, err := t.r.Next()
	t.headers.set(math.MaxInt64)
	if errors.Is(err, io.EOF) {
		if err := t.end(); err != nil {
			return "", nil, err
		}
		return "", nil, io.EOF
	}
	if err != nil {
		return "", nil, streamError(err)
	}
	if h.Typeflag != tar.TypeReg {
		return "", nil, fmt.Errorf("%w: archive entry %q is not a regular file", base.ErrDamaged, h.Name)
	}
	for name := range h.PAXRecords {
		if strings.HasPrefix(name, "GNU.sparse.") { // a few bytes would stand for as many zeros as they say
			return "", nil, fmt.Errorf("%w: archive entry %q is a sparse file", base.ErrDamaged, h.Name)
		}
	}
	return h.Name, &streamReader{t.r, h.Size}, nil
}

// end reads what stands behind the archive: zeros to fill a block, as tar writes them,
// and nothing else. A few bytes can stand for any number of zeros.
func (t *tarSource) end() error {
	const block = 1 << 20 // more than tar fills by itself
	b := make([]byte, 32<<10)
	for total := 0; ; {
		n, err := t.raw.Read(b)
		total += n
		if total > block || slices.ContainsFunc(b[:n], func(c byte) bool { return c != 0 }) {
			return fmt.Errorf("%w: the stream continues after the end of the backup", base.ErrDamaged)
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case isInputFailure(err):
			return err
		case err != nil:
			return fmt.Errorf("%w: the stream has unreadable data after the end of the backup: %w", base.ErrDamaged, err)
		}
	}
}

// streamReader says of an archive that breaks off that it is damaged.
type streamReader struct {
	r    io.Reader
	size int64
}

// Size is what the archive says.
func (s *streamReader) Size() int64 { return s.size }

func (s *streamReader) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = streamError(err)
	}
	return n, err
}

// errNotAnArchive means that the input of a restore is another kind of file, or is truncated or damaged.
var errNotAnArchive = errors.New("the stream is not a complete .tar.zst backup")

func streamError(err error) error {
	if isInputFailure(err) {
		return err
	}
	return fmt.Errorf("%w: %w: %w", base.ErrDamaged, errNotAnArchive, err)
}

// isInputFailure reports whether the input could not be read, which says nothing about its content.
func isInputFailure(err error) bool {
	return errors.Is(err, context.Canceled) || errors.As(err, new(*fs.PathError))
}
