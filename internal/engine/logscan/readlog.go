package logscan

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
)

// LogPart is what was read of a log file: a backup copies as much, and a repair
// judges as much.
type LogPart struct {
	First uint64 // seq of its first record
	Size  int64  // bytes
	Hash  record.ID
}

func (p LogPart) Name() string { return vaultdir.LogName(p.First) }

// LogReader reads a log from its first line on, as the bytes stand in the files,
// and holds every line against all before it. It keeps nothing of the lines, so
// its memory does not grow with the log but by its files and blocks.
type LogReader struct {
	ctx    context.Context
	limit  uint64                                    // records to read; a commit line is the last
	Open   func(first uint64) (io.ReadCloser, error) // a log file's bytes, by the seq of its first record
	Read   func(n int64)                             // told of bytes that were read; may be nil
	Over   bool                                      // bytes behind the group that fills a file are passed over: they can be no records
	Roots  map[uint64]merkle.Hash                    // sizes whose roots are wanted; filled in as they are passed
	Scan   *Scanner
	cursor journal.Cursor
	Parts  []LogPart
	// Sum has taken the bytes of the last part. resumed is the part to continue with it; see [LogReader.Resume].
	Sum     hash.Hash
	resumed *LogPart
}

func NewLogReader(ctx context.Context, g *record.Genesis, limit uint64, open func(uint64) (io.ReadCloser, error)) *LogReader {
	return &LogReader{
		ctx: ctx, limit: limit, Open: open, Scan: NewScanner(), Roots: map[uint64]merkle.Hash{},
		cursor: journal.NewCursor(journal.Options{FileRecords: g.FileRecords, FileBytes: g.FileBytes}),
	}
}

// LogFilesOf opens the log files of a folder.
func LogFilesOf(dir fsx.Dir) func(uint64) (io.ReadCloser, error) {
	return func(first uint64) (io.ReadCloser, error) {
		f, err := dir.Open(vaultdir.LogName(first))
		if err != nil {
			return nil, err
		}
		return WholeFile{io.NewSectionReader(f, 0, math.MaxInt64), f}, nil
	}
}

// WholeFile reads a file from its start to its end.
type WholeFile struct {
	io.Reader
	io.Closer
}

// Run reads the log up to the limit. An error matches ErrDamaged if the log is
// not whole up to there, and says where.
func (l *LogReader) Run() error {
	for l.Scan.Next < l.limit {
		if err := l.file(l.cursor.Pos().File); err != nil {
			return err
		}
	}
	if l.Scan.Size != l.limit {
		return fmt.Errorf("%w: the log's first %d records do not end with a commit", base.ErrDamaged, l.limit)
	}
	return nil
}

// file reads one file, up to its end or the limit.
func (l *LogReader) file(first uint64) error {
	f, err := l.Open(first)
	if err != nil {
		return base.WrapDamage(flaw.Errorf("%s: %w", flaw.File(vaultdir.LogName(first)), err))
	}
	defer f.Close()
	sum, part, text := sha256.New(), LogPart{First: first}, io.Reader(f)
	if l.resumed != nil {
		sum, part, l.resumed = l.Sum, *l.resumed, nil
		if text, err = skip(f, part.Size); err != nil {
			return err
		}
	}
	l.Sum = sum
	in := NewLineReader(text)
	for l.Scan.Next < l.limit {
		if l.cursor.Pos().File != first {
			if more, err := in.More(); more && !l.Over {
				return flaw.Errorf("%w: %s, offset %d: unexpected bytes after the group that fills the file", base.ErrDamaged, flaw.File(part.Name()), flaw.Offset(part.Size))
			} else if err != nil {
				return fmt.Errorf("%s, offset %d: %w", part.Name(), part.Size, err)
			}
			break
		}
		if err := l.line(in, &part, sum); err != nil {
			return err
		}
	}
	part.Hash = record.ID(sum.Sum(nil))
	l.Parts = append(l.Parts, part)
	return l.ctx.Err()
}

// line reads the next line of a file.
func (l *LogReader) line(in LineReader, part *LogPart, sum hash.Hash) error {
	at := journal.Pos{File: part.First, Offset: part.Size}
	text, err := in.Next()
	switch {
	case errors.Is(err, io.EOF):
		return LineError(l.Scan.Next, at, "unexpected end of file, expected a line")
	case errors.Is(err, ErrLongLine):
		return LineError(l.Scan.Next, at, "the line is longer than %d bytes", record.MaxLine)
	case err != nil:
		return fmt.Errorf("%s, offset %d: %w", part.Name(), part.Size, err)
	}
	if err := l.Scan.Line(l.Scan.Next, text[:len(text)-1], at); err != nil {
		return err
	}
	sum.Write(text)
	part.Size += int64(len(text))
	if l.Read != nil {
		l.Read(int64(len(text)))
	}
	l.cursor.Add(int64(len(text)), 1)
	if l.Scan.Size == l.Scan.Next {
		l.cursor.EndGroup()
		if _, wanted := l.Roots[l.Scan.Size]; wanted {
			l.Roots[l.Scan.Size] = l.Scan.Tree.Root()
		}
	}
	if l.Scan.Next%4096 == 0 {
		return l.ctx.Err()
	}
	return nil
}
