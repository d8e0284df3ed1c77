package eventcmd

// This file tells new files of a followed log from copies and from edited files.

import (
	"errors"
	"io"
	"os"
	"slices"
	"time"
)

// fileSet is the open files of one round.
type fileSet struct {
	live    *logFile // the log itself, or nil
	rotated []*logFile
}

func (s *fileSet) all() []*logFile {
	if s.live == nil {
		return s.rotated
	}
	return append(slices.Clip(s.rotated), s.live)
}

func (s *fileSet) close() {
	for _, l := range s.all() {
		_ = l.Close() // nothing was written to it
	}
}

// holds reports whether a file has all that was read of a known one.
func (s *fileSet) holds(k *knownFile) bool {
	return slices.ContainsFunc(s.all(), func(l *logFile) bool { return l.known == k })
}

// liveKnown returns what was read of the log itself, or nil.
func (s *fileSet) liveKnown() *knownFile {
	if s.live == nil {
		return nil
	}
	return s.live.known
}

// isCopy reports whether all lines of a rotated file were read from another file, or will be read from the log itself.
func (s *fileSet) isCopy(l *logFile) bool {
	if s.liveKnown() != nil && l.isStartOf(s.live, anySize) {
		return true
	}
	return slices.ContainsFunc(s.rotated, func(other *logFile) bool {
		return other.known != nil && other.known != l.known && l.isStartOf(other, other.known.Read.Size)
	})
}

// copiesLast moves the copies of the log to the end, so that the log is read on from where the last of them ends.
func (s *fileSet) copiesLast() []*logFile {
	var others, copies []*logFile
	for _, l := range s.rotated {
		if s.live != nil && l.isStartOf(s.live, anySize) {
			copies = append(copies, l)
		} else {
			others = append(others, l)
		}
	}
	return append(others, copies...)
}

// identify finds out what was read of each file.
func (f *follower) identify(files *fileSet) error {
	if err := f.recogniseLive(files.live); err != nil {
		return err
	}
	for _, l := range files.rotated {
		err := l.recognise(f.cursor.Files)
		if l.undecodable(err) { // it may have the lines of an interrupted transaction
			err = f.refuseUndecodable(l, err)
		}
		if err != nil {
			return err
		}
	}
	for _, l := range files.all() {
		if k := l.resembles; k != nil && k.Read.Size > l.stored() && !files.holds(k) {
			f.app.Talk("warning: %s was edited within its first %d bytes after they were stored; the stream keeps the original lines, and does not get the changes",
				l.Name(), k.Read.Size)
			l.known, k.Trail, f.unsaved = k, trail{l.starts[k.Read.Size].mark}, true
		}
	}
	f.dropOtherWorkers(files)
	return nil
}

// recogniseLive finds what was read of the log, or of a copy of it. The log may be nil.
func (f *follower) recogniseLive(l *logFile) error {
	if l == nil {
		return nil
	}
	var among []*knownFile
	for i, k := range f.cursor.Files {
		if k.Growing || i == len(f.cursor.Files)-1 {
			among = append(among, k)
		}
	}
	return l.recognise(among)
}

// dropOtherWorkers leaves out names like app.2.log, unless the log's own content has moved to such a name.
func (f *follower) dropOtherWorkers(files *fileSet) {
	if slices.ContainsFunc(files.rotated, func(l *logFile) bool { return l.ambiguous && f.wasLog(l, files) }) {
		return
	}
	files.rotated = slices.DeleteFunc(files.rotated, func(l *logFile) bool {
		if !l.ambiguous {
			return false
		}
		if !f.resumed && l.known != nil && !files.isCopy(l) {
			f.passOver(l.Name(), "which has the header of "+f.path)
		}
		_ = l.Close() // nothing was written to it
		return true
	})
}

// wasLog reports whether a file has lines that were read from the log. A start that the log still has may be a mere header.
func (f *follower) wasLog(l *logFile, files *fileSet) bool {
	if l.known == nil {
		return f.findShortCopy(l, files).certain
	}
	return l.known != files.liveKnown() || os.SameFile(l.info, f.lastLive)
}

// shortCopy describes a file that was copied from the log before the last lines that were read there, if the log was then truncated.
type shortCopy struct {
	of      *knownFile // nil if the file is no such copy
	stored  mark       // how much of it is known to be in the stream
	certain bool       // that is all of it
}

func (f *follower) findShortCopy(l *logFile, files *fileSet) shortCopy {
	for _, k := range f.cursor.Files {
		if !k.Growing || files.holds(k) {
			continue
		}
		content, err := l.content()
		if err != nil {
			break
		}
		marks := k.Trail
		if len(marks) == 0 {
			marks = trail{{Size: k.Read.Size}}
		}
		agreed, all, ok := marks.startsWith(content)
		related := agreed.Size > 0 || l.beginsAs(k)
		switch {
		case !ok || !related:
		case agreed == all || !l.info.ModTime().After(k.Modified):
			return shortCopy{k, all, true}
		case agreed.Size > 0:
			return shortCopy{k, agreed, false}
		}
	}
	return shortCopy{}
}

// adoptShortCopy makes a short copy a known file.
func (f *follower) adoptShortCopy(l *logFile, files *fileSet) error {
	found := f.findShortCopy(l, files)
	if found.of == nil || found.stored.Size <= l.stored() {
		return nil
	}
	if err := l.seek(found.stored.Size); err != nil {
		return err
	}
	if found.certain {
		found.of.finish()
	} else {
		f.app.Talk("warning: %s may be an incomplete copy of what was read, so its lines after byte %d may be stored twice", l.Name(), found.stored.Size)
	}
	c := f.cursor
	l.known = &knownFile{Read: l.consumed.fingerprint(), Modified: l.info.ModTime(), Trail: trail{found.stored}}
	c.Files, f.unsaved = slices.Insert(c.Files, slices.Index(c.Files, found.of), l.known), true
	return nil
}

// isEarlier reports whether a rotated file is older than the lines that were read, and has at most a header in common with them.
func (f *follower) isEarlier(l *logFile, files *fileSet) bool {
	written := l.info.ModTime()
	if l.known == nil {
		return !l.missed && written.Before(f.cursor.Since)
	}
	if written.Nanosecond() == 0 {
		written = written.Add(timeRounding)
	}
	return l.known == files.liveKnown() && written.Before(l.known.Modified)
}

// reportLost notes a gap if no file has the lines that were read last.
func (f *follower) reportLost(files *fileSet) {
	for _, k := range f.cursor.Files {
		lost := k.Growing && k != files.liveKnown()
		if lost {
			f.noteGap("neither %s nor a rotated file has the lines that were read last; any that followed them in that file are MISSING from the stream", f.path)
			k.finish()
			f.unsaved = true
		}
		gone := lost || k == f.deleted
		if gone && !files.holds(k) && files.live != nil && files.live.known == nil {
			f.app.Talk("warning: %s was edited, truncated or replaced after %d bytes of it were stored; it is added from its start, so lines that it still has are stored twice",
				f.path, k.Read.Size)
		}
	}
	f.deleted = nil
}

// comparison says when a plain file last had the checksum of a known one.
type comparison struct {
	file os.FileInfo
	next time.Time
}

// comparedSince schedules the next comparison so that they take a hundredth of the time.
func comparedSince(began time.Time, file os.FileInfo) comparison {
	return comparison{file, began.Add(100 * time.Since(began))}
}

// covers reports whether a file need not be compared now.
func (c comparison) covers(file os.FileInfo) bool {
	if !os.SameFile(c.file, file) {
		return false
	}
	untouched := file.ModTime().Equal(c.file.ModTime()) && file.Size() == c.file.Size()
	return untouched || time.Now().Before(c.next)
}

// checkUnchanged returns [errMoved] if a file no longer has what was stored of it.
func (l *logFile) checkUnchanged() error {
	k := l.known
	if k == nil || l.compressed {
		return nil
	}
	info, err := l.Stat()
	if err != nil {
		return err
	}
	if l.lacksEdges(k) {
		return errMoved
	}
	if k.compared.covers(info) {
		return nil
	}
	var now mark
	began := time.Now()
	if _, err := io.Copy(&now, io.NewSectionReader(l.File, 0, k.Read.Size)); err != nil {
		return err
	}
	if now != k.Trail.end() {
		return errMoved
	}
	k.compared = comparedSince(began, info)
	return nil
}

// resume seeks past what is stored of a file.
func (l *logFile) resume() error {
	err := l.seek(l.stored())
	if errors.Is(err, io.EOF) {
		return errMoved
	}
	if err == nil && l.known != nil && l.consumed.fingerprint() != l.known.Read {
		return errMoved
	}
	return err
}
