package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/journal"
	"graven/internal/storage/tilestore"
)

// logCopy is the log as far as it was verified. A newer listing continues it.
type logCopy struct {
	scan     *logscan.Scanner
	cursor   journal.Cursor
	files    []File // as far as they were read
	tiles    *tilestore.Store
	leaves   []merkle.Hash           // that the tiles do not have yet
	segments map[address]merkle.Hash // the roots in the records of index segments
}

// address is the level and the number of an index segment.
type address struct{ level, number uint64 }

// tileBatch is how many leaves are kept in memory before their tiles are written.
const tileBatch = 1 << 17

// copyLog brings the log files and the tiles to the size of the listing.
func (c *copier) copyLog(ctx context.Context) error {
	if c.log == nil {
		if err := c.stage.prune(func(name string) bool { return !strings.HasPrefix(name, "tile/") }); err != nil {
			return err
		}
		tiles, err := tilestore.Open(c.stage.dir.Sub("tile"))
		if err != nil {
			return err
		}
		l := &logCopy{scan: logscan.NewScanner(), tiles: tiles, segments: map[address]merkle.Hash{}}
		l.scan.Leaf = func(h merkle.Hash) { l.leaves = append(l.leaves, h) }
		c.log = l
	}
	for _, f := range c.list.Log {
		if slices.Contains(c.log.files, f) {
			continue
		}
		if _, err := c.stage.fetch(ctx, Part{File: f}, false); err != nil {
			return err
		}
		if err := c.scanFile(ctx, f); err != nil {
			return c.rejectLog(err)
		}
	}
	if s := c.log.scan; s.Size != c.list.Size || s.Next != s.Size || !slices.Equal(c.log.files, c.list.Log) {
		return c.rejectLog(fmt.Errorf("%w: the log has %d records, %d of them committed, but the peer lists %d", base.ErrDamaged, s.Next, s.Size, c.list.Size))
	}
	return c.log.flushTiles()
}

// rejectLog removes the log if an error is about its content.
func (c *copier) rejectLog(err error) error {
	if !errors.Is(err, base.ErrDamaged) {
		return err
	}
	c.log = nil
	return c.stage.reject(err, c.list.Log...)
}

// scanFile verifies the lines of a log file that were not read before.
func (c *copier) scanFile(ctx context.Context, f File) error {
	l := c.log
	at := l.cursor.Pos()
	if f.Name != vaultdir.LogName(at.File) || f.Size <= at.Offset {
		return fmt.Errorf("%w: the peer lists %d bytes of %s, but record %d belongs in %s at offset %d", base.ErrDamaged, f.Size, f.Name, l.scan.Next, vaultdir.LogName(at.File), at.Offset)
	}
	file, err := c.stage.dir.Open(f.Name)
	if err != nil {
		return err
	}
	defer file.Close()
	if at.Offset > 0 {
		l.files = l.files[:len(l.files)-1]
	}
	l.files = append(l.files, f)
	lines := logscan.NewLineReader(io.NewSectionReader(file, at.Offset, f.Size-at.Offset))
	for at.Offset < f.Size {
		line, err := lines.Next()
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, logscan.ErrLongLine):
			return logscan.LineError(l.scan.Next, at, "the line has no end")
		case err != nil:
			return err
		case l.cursor.Pos() != at:
			return logscan.LineError(l.scan.Next, at, "unexpected bytes after the group that fills the file")
		}
		if err := c.scanLine(line, at); err != nil {
			return err
		}
		if at.Offset += int64(len(line)); len(l.leaves) == tileBatch {
			if err := errors.Join(l.flushTiles(), ctx.Err()); err != nil {
				return err
			}
		}
	}
	return nil
}

// scanLine takes one line with its line feed.
func (c *copier) scanLine(line []byte, at journal.Pos) error {
	l, text := c.log, line[:len(line)-1]
	seq := l.scan.Next
	if err := l.scan.Line(seq, text, at); err != nil {
		return err
	}
	if seq == 0 {
		g := l.scan.Genesis
		if g == nil || g.Vault != c.o.Vault || g.Name != c.o.Name || c.o.Genesis != (record.ID{}) && c.o.Genesis != record.ID(merkle.LeafHash(text)) {
			return logscan.LineError(seq, at, "this is not the first record that the cluster has for vault %v", c.o.Vault)
		}
		l.cursor = journal.NewCursor(journal.Options{FileRecords: g.FileRecords, FileBytes: g.FileBytes})
	}
	l.cursor.Add(int64(len(line)), 1)
	if l.scan.Size == l.scan.Next {
		l.cursor.EndGroup()
	} else if bytes.Contains(text[:min(len(text), 128)], []byte(`"kind":"segment"`)) {
		if rec, err := record.Parse(text); err == nil {
			if s, ok := rec.Body.(*record.Segment); ok {
				l.segments[address{s.Level, s.Number}] = s.Root
			}
		}
	}
	return nil
}

func (l *logCopy) flushTiles() error {
	l.tiles.Append(l.leaves)
	l.leaves = l.leaves[:0]
	return l.tiles.Flush()
}
