package repair

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// readHeld reads the groups that the next open will write into the log again. After a clean
// close there are none. What is wrong with the write-ahead log, that open will say.
func (r *repairer) readHeld() error {
	if _, clean := vaultdir.ReadClean(r.dir); clean {
		return nil
	}
	log, err := vaultdir.OpenOwnWAL(r.dir, r.genesis, &r.opts, nil)
	if err != nil {
		return nil
	}
	read, err := log.Read(func(g wal.Group) error {
		g.Lines, g.Sections = bytes.Clone(g.Lines), nil
		r.held = append(r.held, g)
		return r.ctx.Err()
	})
	if err != nil {
		r.held = nil
	}
	r.heldWhole = err == nil && read.Files > 0 && read.Damage == nil
	if err == nil && read.Files == 0 {
		err = r.walLost()
	} else {
		err = r.ctx.Err()
	}
	return errors.Join(err, log.Close())
}

// walLost says that a vault stays read-only, since nothing tells what its write-ahead log
// held. No copy has that but one of the same moment. Vaults that are not written, since
// they were restored or are mirrors, do not miss it.
func (r *repairer) walLost() error {
	_, restored, err := vaultdir.ReadRestored(r.dir)
	if err != nil || restored {
		return err
	}
	if mirror, err := vaultdir.ReadMirror(r.dir); err != nil || mirror != "" {
		return err
	}
	r.fail("wal", "the directory is missing, and the vault was not closed cleanly", fmt.Errorf("%w: the newest records may have existed only in the write-ahead log, so the vault stays read-only; restore wal/, or if it is permanently lost, see %w", base.ErrDamaged, notice.Run("graven adopt")))
	return nil
}

// settled is how many of the first records are in log and blocks for sure, unless they were
// damaged there: what the write-ahead log holds may not have come so far.
func (r *repairer) settled(size uint64) uint64 {
	if len(r.held) == 0 {
		return size
	}
	return min(size, r.held[0].First)
}

// ownLog is a log file of the vault as the next open will make it: the groups of the
// write-ahead log stand in their places.
type ownLog struct {
	file fsx.File    // as it was found; nil: it is missing
	held []wal.Group // of this file
	size int64       // with them
}

func (r *repairer) openOwn(first uint64) (*ownLog, error) {
	l := &ownLog{}
	for _, g := range r.held {
		if g.LogFile == first {
			l.held = append(l.held, g)
			l.size = g.LogOffset + int64(len(g.Lines))
		}
	}
	f, err := r.dir.Open(vaultdir.LogName(first))
	if errors.Is(err, fs.ErrNotExist) && len(l.held) > 0 {
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	l.file = f
	size, err := f.Size()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	l.size = max(l.size, size)
	return l, nil
}

// Close closes the file.
func (l *ownLog) Close() error {
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}

// ReadAt implements [io.ReaderAt].
func (l *ownLog) ReadAt(p []byte, off int64) (int, error) {
	n := int(max(0, min(int64(len(p)), l.size-off)))
	read := 0
	if l.file != nil {
		var err error
		if read, err = l.file.ReadAt(p[:n], off); err != nil && !errors.Is(err, io.EOF) {
			return read, err
		}
	}
	clear(p[read:n])
	for _, g := range l.held {
		if at := g.LogOffset - off; at < int64(n) && at+int64(len(g.Lines)) > 0 {
			copy(p[max(at, 0):n], g.Lines[max(-at, 0):])
		}
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// heldLog brings back a line that rotted into another record, where the write-ahead log has
// it. All else that differs there the next open writes again by itself, as after any crash;
// but no crash makes a record, and so it refuses this one.
func (r *repairer) heldLog() error {
	for i, g := range r.held {
		if i > 0 && g.LogFile == r.held[i-1].LogFile {
			continue
		}
		l, err := r.openOwn(g.LogFile)
		if errors.Is(err, fs.ErrNotExist) || err == nil && l.file == nil {
			continue
		}
		if err != nil {
			return err
		}
		name := vaultdir.LogName(g.LogFile)
		first, n, err := l.others()
		what := fmt.Sprintf("record %d differs from the one in the write-ahead log", first)
		switch {
		case err != nil || n == 0:
		case n == 1:
			err = r.replace(name, what, func(w io.Writer) error {
				size := l.size
				if end, ok := r.ends[g.LogFile]; ok {
					size = end
				}
				_, err := io.Copy(w, io.NewSectionReader(l, 0, size))
				return err
			})
		default: // rot does not do that twice, but each group of another history has two such lines
			r.fail(name, what, fmt.Errorf("%w: %d records differ in total, so log/ and wal/ seem to hold two different histories; restore the directory that was replaced", base.ErrConflict, n))
		}
		if err := errors.Join(err, l.Close()); err != nil {
			return err
		}
	}
	return nil
}

// others counts the records of the file that the write-ahead log holds otherwise.
func (l *ownLog) others() (first uint64, n int, err error) {
	held := map[uint64]merkle.Hash{}
	for _, g := range l.held {
		seq := g.First
		for line := range bytes.Lines(g.Lines) {
			held[seq] = merkle.LeafHash(line[:len(line)-1])
			seq++
		}
	}
	from := l.held[0].LogOffset
	err = eachLine(io.NewSectionReader(l.file, from, math.MaxInt64-from), func(line []byte) error {
		rec, err := record.Parse(line)
		if err != nil {
			return nil // no record
		}
		if want, ok := held[rec.Seq]; ok && want != merkle.LeafHash(line) {
			if n++; n == 1 {
				first = rec.Seq
			}
		}
		return nil
	})
	return first, n, err
}
