package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// wholeLog is a log that was read as far as it is taken for the vault's.
type wholeLog struct {
	scan   *logscan.Scanner
	open   func(first uint64) (io.ReadCloser, error)
	parts  []logscan.LogPart
	sealed []record.Block // also those that only the write-ahead log may have
	all    *wholeLog      // with all groups that only the write-ahead log may have; nil: there are none
}

// log verifies the log: up to the vault's own signed checkpoint, as it is and, if it is
// not whole, with the bytes of the copy where both differ. It returns nil if neither
// is whole.
func (r *repairer) log() (*wholeLog, error) {
	head, why, err := r.ownHead()
	if err != nil {
		return nil, err
	}
	if why != nil {
		return r.logWithout(why)
	}
	own := r.reader(head.size, logscan.LogFilesOf(r.dir))
	ownErr := head.holds(own)
	if ownErr == nil {
		return r.goOn(own, r.ownLines)
	}
	if r.ctx.Err() != nil {
		return nil, r.ctx.Err()
	}
	return r.logMixed(head, ownErr)
}

func (r *repairer) reader(limit uint64, open func(uint64) (io.ReadCloser, error)) *logscan.LogReader {
	l := logscan.NewLogReader(r.ctx, r.genesis, limit, open)
	l.Read = r.meter.logPass()
	l.Over = true // replacePart takes them away
	return l
}

// take makes a log that was read the one that the rest is held against.
func (r *repairer) take(l *logscan.LogReader) *wholeLog {
	r.report.Size = l.Scan.Size
	r.report.Checked += len(l.Parts)
	mark, clean := vaultdir.ReadClean(r.dir)
	r.closed = clean && mark == l.Scan.Size
	return &wholeLog{scan: l.Scan, open: l.Open, parts: l.Parts, sealed: l.Scan.Blocks}
}

// logMixed brings the log back up to a head.
func (r *repairer) logMixed(head signedHead, ownErr error) (*wholeLog, error) {
	mixed, err := r.mixedTo(head)
	if err != nil {
		return nil, r.notWhole(head, ownErr, err)
	}
	return r.goOn(mixed, r.mixed)
}

// goOn takes a log that was verified up to the vault's own checkpoint, and what it has
// behind that: its own commits and the write-ahead log speak for those groups.
func (r *repairer) goOn(head *logscan.LogReader, open func(uint64) (io.ReadCloser, error)) (*wholeLog, error) {
	all := r.reader(base.NoLimit, open)
	endErr := all.Run() // at the latest at its end
	if r.ctx.Err() != nil {
		return nil, r.ctx.Err()
	}
	if all.Scan.Size < head.Scan.Size { // the write-ahead log is of another history, which heldLog says
		return r.take(head), r.replaceLog(head)
	}
	if all.Scan.Size == head.Scan.Size {
		if err := r.rightMark(all.Scan); err != nil {
			return nil, err
		}
	}
	lost, _, err := r.lostBehind(all.Scan)
	if err != nil {
		return nil, err
	}
	if lost != nil {
		r.fail("log", endErr.Error(), lost)
	}
	return r.bringTo(all.Scan.Size, max(head.Scan.Size, r.settled(all.Scan.Size)), open)
}

// notWhole says that the log stays damaged, and with it what only the log could tell of.
func (r *repairer) notWhole(head signedHead, ownErr, mixedErr error) error {
	r.fail("log", ownErr.Error(), fmt.Errorf("the log is still damaged when combined with the copy: %w", mixedErr))
	r.report.Size = head.size
	return r.ctx.Err()
}

// mixedTo reads the log with the bytes of the copy. From then on no more of these are
// taken than lead to the head: what the copy has behind them no signature covers. The
// reader knows the roots at other sizes, too.
func (r *repairer) mixedTo(head signedHead, roots ...uint64) (*logscan.LogReader, error) {
	mixed := r.reader(head.size, r.mixed)
	for _, size := range roots {
		mixed.Roots[size] = merkle.Hash{}
	}
	if err := head.holds(mixed); err != nil {
		return nil, err
	}
	r.taken = map[string]int64{}
	for _, part := range mixed.Parts {
		r.taken[part.Name()] = part.Size
	}
	return mixed, nil
}

// logWithout verifies a log whose own checkpoint is not there to say what it must come
// to. A log that is whole by its own commits is taken as it is, unless the copy's
// checkpoint, signed by the vault's key, says otherwise. One that is not comes back from
// the copy up to that checkpoint, if what the vault still has is of the same history.
func (r *repairer) logWithout(why error) (*wholeLog, error) {
	theirs, notTheirs, err := r.copiedHead()
	if err != nil {
		return nil, err
	}
	own := r.reader(base.NoLimit, r.ownLines)
	own.Roots[theirs.size] = merkle.Hash{}
	ownErr := own.Run() // ends with an error, at the latest at its end
	if r.ctx.Err() != nil {
		return nil, r.ctx.Err()
	}
	size := own.Scan.Size
	lost, _, err := r.lostBehind(own.Scan)
	if err != nil {
		return nil, err
	}
	switch {
	case notTheirs != nil && lost != nil:
		return nil, fmt.Errorf("%w: the correct end of the log cannot be determined: %w; the log's own lines are not enough (%w), and the copy's checkpoint cannot be used: %w", base.ErrDamaged, why, errors.Join(ownErr, lost), notTheirs)
	case notTheirs != nil:
		return r.bringTo(size, r.settled(size), r.ownLines)
	case theirs.size <= size && own.Roots[theirs.size] == theirs.root:
		if lost != nil {
			r.fail("log", ownErr.Error(), fmt.Errorf("%w; the copy ends earlier, at size %d", lost, theirs.size))
		}
		return r.bringTo(size, max(theirs.size, r.settled(size)), r.ownLines)
	case theirs.size <= size:
		ownErr = fmt.Errorf("%w: the first %d records have root %v, the copy's signed checkpoint says %v", base.ErrDamaged, theirs.size, own.Roots[theirs.size], theirs.root)
	}
	return r.logBy(theirs, own.Scan, lost, ownErr)
}

// logBy verifies a log of which the signed checkpoint of the copy says more than there is,
// or something else. own is what was read of it, lost and ownErr what is wrong with that.
func (r *repairer) logBy(theirs signedHead, own *logscan.Scanner, lost, ownErr error) (*wholeLog, error) {
	end, shorter := r.end(), lost == nil && theirs.size > own.Size
	mixed, err := r.mixedTo(theirs, own.Size, end)
	switch {
	case err != nil && shorter:
		return r.bringTo(own.Size, r.settled(own.Size), r.ownLines)
	case err != nil:
		return nil, r.notWhole(theirs, ownErr, err)
	}
	if err := r.oneHistory(mixed); err != nil {
		return nil, err
	}
	if shorter && mixed.Roots[own.Size] == own.Tree.Root() {
		return r.bringTo(own.Size, own.Size, r.ownLines)
	}
	// Where the copy went on by itself, it gives back no more than the vault had.
	if root := mixed.Roots[end]; end < theirs.size && root != (merkle.Hash{}) {
		theirs = signedHead{end, root}
		if _, err := r.mixedTo(theirs); err != nil {
			return nil, err
		}
	}
	return r.logTo(theirs)
}

// end is how many records the vault had; noLimit if nothing tells.
func (r *repairer) end() uint64 {
	if n := len(r.held); n > 0 {
		return r.held[n-1].First + uint64(r.held[n-1].Records)
	}
	if mark, clean := vaultdir.ReadClean(r.dir); clean {
		return mark
	}
	return base.NoLimit
}

// logTo brings a log back to the signed checkpoint of the copy, whose bytes lead there.
func (r *repairer) logTo(head signedHead) (*wholeLog, error) {
	// What the vault has behind the copy's size goes on from there, or it is another.
	all := r.reader(base.NoLimit, r.mixed)
	endErr := all.Run()
	if r.ctx.Err() != nil {
		return nil, r.ctx.Err()
	}
	lost, there, err := r.lostBehind(all.Scan)
	if err != nil {
		return nil, err
	}
	if lost != nil && there && all.Scan.Size == head.size {
		return nil, fmt.Errorf("%w: the vault's records after size %d, where the copy ends, do not continue the copy's log: %w; nothing was changed, because they may be a different history; use a newer copy", base.ErrConflict, head.size, endErr)
	}
	if lost != nil {
		r.fail("log", endErr.Error(), fmt.Errorf("%w; the copy ends earlier, at size %d", lost, head.size))
	}
	return r.bringTo(all.Scan.Size, max(head.size, r.settled(all.Scan.Size)), r.mixed)
}

// bringTo puts the log in order, which was found to be whole up to a size. The records
// behind sure are also in the write-ahead log, and may have come no further: for these
// the next open sees to the log and to open blocks.
func (r *repairer) bringTo(size, sure uint64, open func(uint64) (io.ReadCloser, error)) (*wholeLog, error) {
	all := r.reader(size, open)
	if err := all.Run(); err != nil {
		return nil, err
	}
	l := all
	if size != sure {
		l = r.reader(sure, open)
		if err := l.Run(); err != nil {
			return nil, err
		}
	}
	if ends, err := r.endsWith(all.Scan, open); err != nil {
		return nil, err
	} else if ends {
		r.ends[all.Scan.End.File] = all.Scan.End.Offset
	}
	for _, part := range all.Parts[:len(all.Parts)-1] {
		r.ends[part.First] = part.Size
	}
	whole := r.take(l)
	whole.sealed, r.report.Size = all.Scan.Blocks, size
	if size != sure {
		whole.all = &wholeLog{scan: all.Scan, open: open, parts: all.Parts}
	}
	return whole, r.replaceLog(l)
}

// lostBehind says what tells of records behind the last commit that was read. there says
// that it is bytes of the log itself.
func (r *repairer) lostBehind(s *logscan.Scanner) (lost error, there bool, err error) {
	if s.Size == 0 {
		return errors.New("the log has no intact group"), true, nil
	}
	at, err := vaultdir.BehindEnd(r.dir, s.End)
	if err != nil {
		return nil, false, err
	}
	if at != nil && at.File == s.End.File {
		ends, err := r.endsWith(s, r.ownLines)
		if err != nil {
			return nil, false, err
		}
		if ends {
			at = nil // cutSurplus takes them away
		}
	}
	mark, clean := vaultdir.ReadClean(r.dir)
	switch {
	case at != nil:
		return fmt.Errorf("%s, offset %d: unexpected bytes after the last intact commit, at size %d", vaultdir.LogName(at.File), at.Offset, s.Size), true, nil
	case len(r.held) > 0 && r.held[0].First > s.Size:
		return fmt.Errorf("the write-ahead log begins with record %d", r.held[0].First), false, nil
	case clean && mark != s.Size:
		return fmt.Errorf("%s says that the vault was closed at size %d", vaultdir.CleanFile, mark), false, nil
	}
	return nil, false, nil
}

// lengthIn is how much of a file of the copy counts; -1 if it is not there.
func (r *repairer) lengthIn(name string) (int64, error) {
	info, err := r.copy.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return -1, nil
	}
	if err != nil {
		return 0, err
	}
	n := info.Size
	if f, ok := r.m.File(name); ok && f.Grows {
		n = min(n, f.Size)
	}
	if r.taken != nil {
		n = min(n, r.taken[name])
	}
	return n, nil
}

// ownLines opens a log file of the vault.
func (r *repairer) ownLines(first uint64) (io.ReadCloser, error) {
	f, err := r.openOwn(first)
	if err != nil {
		return nil, err
	}
	if f.file == nil && f.held[0].LogOffset > 0 {
		return nil, fs.ErrNotExist // where it begins
	}
	return logscan.WholeFile{Reader: io.NewSectionReader(f, 0, f.size), Closer: f}, nil
}

// mixed opens a log file with the bytes of the copy as far as they go, and the
// vault's own behind them.
func (r *repairer) mixed(first uint64) (io.ReadCloser, error) {
	m, name := &mixture{}, vaultdir.LogName(first)
	n, err := r.lengthIn(name)
	if err != nil {
		return nil, err
	}
	var parts []io.Reader
	if n > 0 {
		f, err := r.copy.Open(name)
		if err != nil {
			return nil, err
		}
		m.files = append(m.files, f)
		parts = append(parts, io.NewSectionReader(f, 0, n))
	}
	own, err := r.openOwn(first)
	switch {
	case err == nil:
		m.files = append(m.files, own)
		if from := max(n, 0); own.size > from {
			parts = append(parts, io.NewSectionReader(own, from, own.size-from))
		}
	case !errors.Is(err, fs.ErrNotExist) || n < 0:
		return nil, errors.Join(err, m.Close())
	}
	m.Reader = io.MultiReader(parts...)
	return m, nil
}

// mixture reads two files as one.
type mixture struct {
	io.Reader
	files []io.Closer
}

func (m *mixture) Close() error {
	var errs []error
	for _, f := range m.files {
		errs = append(errs, f.Close())
	}
	return errors.Join(errs...)
}

// replaceLog puts the verified bytes of log files in their place, unless they are
// there. Behind the last one stays what the vault has there, as after a crash.
func (r *repairer) replaceLog(l *logscan.LogReader) error {
	for i, part := range l.Parts {
		if err := r.replacePart(part, l.Open, i == len(l.Parts)-1); err != nil {
			return err
		}
	}
	return nil
}

func (r *repairer) replacePart(part logscan.LogPart, open func(uint64) (io.ReadCloser, error), last bool) error {
	name := part.Name()
	if info, err := r.dir.Stat(name); err == nil && info.Size >= part.Size {
		got, err := vaultdir.HashFirst(context.Background(), r.dir, name, part.Size)
		if err != nil {
			return err
		}
		if got == part.Hash && (last || info.Size == part.Size) {
			return nil // what is too much behind it, cutSurplus takes away
		}
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return r.replace(name, "the file does not match the commits and the signed checkpoint", func(w io.Writer) error {
		in, err := open(part.First)
		if err != nil {
			return err
		}
		head := &base.Hashing{W: w, Left: part.Size}
		var from io.Reader = in
		if !last || r.closed {
			from = io.LimitReader(in, part.Size) // nothing stands behind
		} else if end, ok := r.ends[part.First]; ok {
			from = io.LimitReader(in, end)
		}
		_, err = io.Copy(head, from)
		if err == nil && (head.Left > 0 || head.Sum() != part.Hash) {
			err = fmt.Errorf("%w: %s changed while it was read", base.ErrDamaged, name)
		}
		return errors.Join(err, in.Close())
	})
}
