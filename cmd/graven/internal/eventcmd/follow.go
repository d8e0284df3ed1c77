package eventcmd

// This file decides which files of a followed log are read, and in which order.

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"graven/cmd/graven/internal/cli"
)

const pollEvery = 200 * time.Millisecond

// errMoved ends a round because a file was truncated or renamed under it.
var errMoved = errors.New("the file has changed")

// follower adds the lines of a log, across rotations.
type follower struct {
	*sink
	logNames
	cursor  *cursorFile
	listed  []rotated      // at the start of the round
	unsaved bool           // the cursor has changed
	skipped map[int64]bool // the times of the undecodable files that a warning has named
}

func followFile(ctx context.Context, s *sink, names logNames, cursorName string) error {
	if compressedName.MatchString(names.path) {
		return cli.Usage("%s is compressed, so it cannot grow; add it without --follow", names.path)
	}
	c, err := openCursor(ctx, s, names.path, cursorName)
	if err != nil {
		return err
	}
	defer c.close()
	s.seq = c.Seq
	f := &follower{sink: s, logNames: names, cursor: c, skipped: map[int64]bool{}}
	if c.Since.IsZero() {
		err = f.begin(ctx)
	}
	for err == nil {
		if err = f.round(ctx); err == nil || errors.Is(err, errMoved) {
			err = pause(ctx)
		}
	}
	if ctx.Err() != nil {
		err = errors.Join(context.Cause(ctx), ctx.Err())
	}
	return s.report(errors.Join(err, f.settle(context.WithoutCancel(ctx))))
}

func pause(ctx context.Context) error {
	select {
	case <-time.After(pollEvery):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// begin notes the rotated files that are older than the command, so that they are not added when they are compressed later.
func (f *follower) begin(ctx context.Context) error {
	c := f.cursor
	c.Since = time.Now().Add(-20 * time.Millisecond) // the clock of a file system may be a tick behind
	files, err := f.rotated()
	if err != nil {
		return err
	}
	live, _ := openLog(f.path) // the round reports an error
	if live != nil {
		defer live.Close()
	}
	for _, r := range files {
		l, err := openLog(r.name)
		if err != nil {
			continue
		}
		if size := l.info.Size(); !r.ambiguous && !l.compressed && size > 0 && l.seek(size) == nil {
			if read := l.consumed.fingerprint(); live == nil || live.seek(size) != nil || live.consumed.fingerprint() != read { // no copy of the log
				c.Files = append(c.Files, &knownFile{Read: read, Modified: l.info.ModTime()})
			}
		}
		_ = l.Close() // nothing was written to it
	}
	return c.save(ctx)
}

// round reads what is new in the rotated files, and then the log itself until something is rotated again.
func (f *follower) round(ctx context.Context) (err error) {
	c := f.cursor
	if f.listed, err = f.rotated(); err != nil {
		return err
	}
	live, err := openLog(f.path)
	if err == nil {
		defer live.Close()
		err = f.recogniseLive(live)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var logs []*logFile
	defer func() {
		for _, l := range logs {
			_ = l.Close() // nothing was written to it
		}
	}()
	if logs, err = f.openRotated(); err != nil {
		return err
	}
	if c.ID != "" {
		if err := f.resend(ctx, append([]*logFile{live}, logs...)); err != nil {
			return err
		}
	}
	for _, l := range copiesLast(logs, live) {
		if err := f.catchUp(ctx, l, live, logs); l.undecodable(err) {
			f.skip(l, err)
		} else if err != nil {
			return err
		}
	}
	if live != nil {
		if err := f.recogniseLive(live); err != nil {
			return err
		}
	}
	for _, k := range c.Files {
		if k.Growing && (live == nil || k != live.known) {
			f.app.Talk("warning: neither %s nor a rotated file has the lines that were read last; any that followed them in that file are MISSING from the stream", f.path)
			k.Growing, f.unsaved = false, true
		}
	}
	if c.Files = c.Files[max(0, len(c.Files)-maxKnown):]; live == nil {
		return f.settle(ctx)
	}
	return f.read(ctx, live)
}

// recogniseLive seeks past what was read of the log, or of a copy of it.
func (f *follower) recogniseLive(l *logFile) error {
	var among []*knownFile
	for i, k := range f.cursor.Files {
		if k.Growing || i == len(f.cursor.Files)-1 {
			among = append(among, k)
		}
	}
	shorter, err := l.recognise(among)
	if shorter { // it was truncated, and begins as before
		_, err = l.recognise(nil)
	}
	return err
}

// openRotated opens the files that may have unread lines, all at once, because the next rotation renames them.
func (f *follower) openRotated() (logs []*logFile, err error) {
	oldest := f.cursor.Since
	for _, k := range f.cursor.Files {
		if k.Modified.Before(oldest) {
			oldest = k.Modified
		}
	}
	var ambiguous []*logFile
	for _, r := range f.listed {
		if r.info.ModTime().Before(oldest.Add(-2 * time.Second)) { // compressors round the time
			continue
		}
		l, err := openLog(r.name)
		if errors.Is(err, fs.ErrNotExist) {
			err = errMoved
		}
		if err != nil {
			return logs, err
		}
		if logs = append(logs, l); r.ambiguous {
			ambiguous = append(ambiguous, l)
		}
	}
	if now, err := f.rotated(); err != nil || !slices.EqualFunc(now, f.listed, func(a, b rotated) bool { return a.name == b.name && os.SameFile(a.info, b.info) }) {
		return logs, errMoved
	}
	// Such names are rotations only if the log's own content has appeared under one.
	if !slices.ContainsFunc(ambiguous, func(l *logFile) bool { _, err := l.recognise(f.cursor.Files); return err == nil && l.known != nil }) {
		logs = slices.DeleteFunc(logs, func(l *logFile) bool { return slices.Contains(ambiguous, l) && l.Close() == nil })
	}
	return logs, nil
}

// copiesLast moves the copies of the log to the end, so that the log is read on from where the last of them ends.
func copiesLast(logs []*logFile, live *logFile) []*logFile {
	var others, copies []*logFile
	for _, l := range logs {
		if _, err := l.recognise(nil); err == nil && live != nil && bytes.HasPrefix(live.head, l.head) {
			copies = append(copies, l)
		} else {
			others = append(others, l)
		}
	}
	return append(others, copies...)
}

// catchUp reads the new lines of one of the rotated files. live is the log itself, or nil.
func (f *follower) catchUp(ctx context.Context, l, live *logFile, logs []*logFile) error {
	finished, err := l.recognise(f.cursor.Files)
	switch {
	case err != nil:
		return err
	case l.known == nil && l.info.ModTime().Before(f.cursor.Since):
		return nil
	case l.known == nil && l.info.ModTime().Equal(f.cursor.Since) && f.isShortCopy(l, logs): // made in the same tick as the last write
		return nil
	case live != nil && live.known != nil && (l.known == live.known || l.known == nil && bytes.HasPrefix(live.head, l.head)): // a copy of the log
		return nil
	case !finished:
		err = f.read(ctx, l)
	}
	if k := l.known; err == nil && k != nil && (k.Growing || l.info.ModTime().After(k.Modified)) {
		k.Growing, k.Modified, f.unsaved = false, l.info.ModTime(), true
	}
	return err
}

// isShortCopy reports whether a file that is too short to match a fingerprint is the start of a file that was read.
func (f *follower) isShortCopy(l *logFile, logs []*logFile) bool {
	return slices.ContainsFunc(logs, func(other *logFile) bool {
		return len(other.head) > len(l.head) && bytes.HasPrefix(other.head, l.head) && slices.ContainsFunc(f.cursor.Files, other.beginsAs)
	})
}

// skip warns of a rotated file that cannot be decoded, unless it is older than what was read.
func (f *follower) skip(l *logFile, reason error) {
	if t := l.info.ModTime(); t.After(f.cursor.Since) && !f.skipped[t.UnixNano()] {
		f.skipped[t.UnixNano()] = true
		f.app.Talk("warning: skipped %s, so its unread lines are MISSING from the stream; compress with gzip, zstd or bzip2 (%s)", l.Name(), cli.OneLine(reason.Error()))
	}
}
