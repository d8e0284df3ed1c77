package logscan

import (
	"fmt"
	"hash"
	"io"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/journal"
)

// Resumption is the end of a log that was read before.
type Resumption struct {
	Tree   merkle.Tree // over all its records
	Commit []byte      // its last line
	Parts  []LogPart   // its files
	Sum    hash.Hash   // has taken the bytes of the last part; the reader continues to use it
}

// Resume makes a new reader begin after records that were read before. The caller vouches for the tree's root. The
// reader's Scan.Blocks then has only the later block records.
func (l *LogReader) Resume(g *record.Genesis, from Resumption) error {
	size, last := from.Tree.Size(), from.Parts[len(from.Parts)-1]
	rec, err := record.Parse(from.Commit)
	if err != nil {
		return fmt.Errorf("%w: record %d: %w", base.ErrDamaged, size-1, err)
	}
	commit, ok := rec.Body.(*record.Commit)
	if !ok || rec.Seq != size-1 || last.First >= size {
		return fmt.Errorf("%w: record %d is not the commit that ends %s", base.ErrDamaged, size-1, last.Name())
	}
	l.Scan = &Scanner{
		Genesis: g, Tree: from.Tree, Next: size, Size: size, Time: rec.Time, State: commit.State, Commit: from.Commit,
		Chain: record.Chain{Height: commit.Height + 1, Epoch: commit.Epoch, Prev: merkle.LeafHash(from.Commit)},
	}
	l.cursor = journal.CursorAfterGroup(journal.Options{FileRecords: g.FileRecords, FileBytes: g.FileBytes}, journal.Pos{File: last.First, Offset: last.Size}, size)
	l.Parts, l.resumed = from.Parts, nil
	if l.cursor.Pos().File == last.First && size < l.limit {
		l.Parts, l.resumed = from.Parts[:len(from.Parts)-1], &last
	}
	l.Sum = from.Sum
	return nil
}

// skip returns the rest of a log file from [LogFilesOf], without reading its first bytes.
func skip(f io.Reader, n int64) (io.Reader, error) {
	whole, _ := f.(WholeFile)
	seeker, ok := whole.Reader.(io.ReadSeeker)
	if !ok {
		return nil, fmt.Errorf("%w: a log can be resumed only from files", base.ErrUnsupported)
	}
	_, err := seeker.Seek(n, io.SeekStart)
	return seeker, err
}
