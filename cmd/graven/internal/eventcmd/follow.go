package eventcmd

// This file decides which files of a followed log are read, and in which order.

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/util/timex"
)

const pollEvery = 200 * time.Millisecond

// timeRounding is how far a compressor may round the time of a file.
const timeRounding = 2 * time.Second

// errMoved ends a round because a file was truncated or renamed under it.
var errMoved = errors.New("the file has changed")

// follower adds the lines of a log, across rotations.
type follower struct {
	*sink
	logNames
	cursor   *cursorFile
	listed   []rotated   // at the start of the round
	unsaved  bool        // the cursor has changed
	lastLive os.FileInfo // the file that last had the log's name, or nil
	deleted  *knownFile  // it was deleted while the last round read it
	named    []string    // the last files that a gap has called skipped
	gaps     []string    // they are not recorded yet
	doubted  []string    // the files that are new to [cursor.Skipped]
	stop     error       // it ends the command once the gaps are recorded
	resumed  bool        // a round has examined the files that were rotated before this run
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
	f := &follower{sink: s, logNames: names, cursor: c}
	f.target = cmp.Or(linkTarget(f.path), c.Target)
	if c.Since.IsZero() {
		err = f.begin(ctx)
	} else {
		err = f.noteUnseenDates()
	}
	for err == nil {
		if err = f.round(ctx); err == nil || errors.Is(err, errMoved) {
			err = timex.Sleep(ctx, pollEvery)
		}
	}
	if ctx.Err() != nil {
		err = errors.Join(context.Cause(ctx), ctx.Err())
	}
	return s.report(errors.Join(err, f.settle(context.WithoutCancel(ctx))))
}

// begin notes the rotated files that are older than the command, so that they are not added when they are compressed later.
func (f *follower) begin(ctx context.Context) error {
	c := f.cursor
	c.Target = f.target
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
	f.target, f.previous = cmp.Or(linkTarget(f.path), f.target), c.Target
	if f.listed, err = f.rotated(); err != nil {
		return err
	}
	files := &fileSet{}
	defer files.close()
	if files.live, err = openLog(f.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if files.rotated, err = f.openRotated(); err != nil {
		return err
	}
	if err := f.identify(files); err != nil {
		return err
	}
	if err := f.refuseRenamed(files); err != nil {
		return err
	}
	if c.ID != "" {
		if err := f.resend(ctx, files.all()); err != nil {
			return err
		}
	}
	if !f.resumed {
		f.noteMissingNumbers(files)
		f.resumed = true
	}
	if err := f.recordGaps(ctx); err != nil {
		return err
	}
	for _, l := range files.copiesLast() {
		err := f.catchUp(ctx, l, files)
		if l.undecodable(err) {
			err = f.refuseUndecodable(l, err)
		}
		if err != nil {
			return err
		}
	}
	f.reportLost(files)
	f.noteLookalikes()
	if err := f.recordGaps(ctx); err != nil {
		return err
	}
	if c.Target != f.target {
		c.Target, f.unsaved = f.target, true
	}
	c.Files = c.Files[max(0, len(c.Files)-maxKnown):]
	if err := f.stopIfInDoubt(); err != nil {
		return err
	}
	if files.live == nil {
		return f.settle(ctx)
	}
	f.lastLive = files.live.info
	return f.read(ctx, files.live)
}

// openRotated opens the files that may have unread lines, all at once, because the next rotation renames them.
func (f *follower) openRotated() (logs []*logFile, err error) {
	oldest := f.cursor.Since
	for _, k := range f.cursor.Files {
		if k.Modified.Before(oldest) {
			oldest = k.Modified
		}
	}
	last := f.lastDate()
	for _, r := range f.listed {
		due := last != "" && r.date >= last
		if !due && r.info.ModTime().Before(oldest.Add(-timeRounding)) {
			continue
		}
		l, err := openLog(r.name)
		if errors.Is(err, fs.ErrNotExist) {
			err = errMoved
		}
		if err != nil {
			return logs, err
		}
		l.ambiguous, l.missed = r.ambiguous, due && r.date > last
		logs = append(logs, l)
	}
	if now, err := f.rotated(); err != nil || !slices.EqualFunc(now, f.listed, func(a, b rotated) bool { return a.name == b.name && os.SameFile(a.info, b.info) }) {
		return logs, errMoved
	}
	return logs, nil
}

// catchUp reads the new lines of one of the rotated files.
func (f *follower) catchUp(ctx context.Context, l *logFile, files *fileSet) error {
	if err := l.recognise(f.cursor.Files); err != nil { // again, because it may continue a file that this round has read
		return err
	}
	if l.known != nil && !l.known.Growing && l.isFinished(l.known) {
		return nil
	}
	if err := f.adoptShortCopy(l, files); err != nil {
		return err
	}
	if f.isEarlier(l, files) || files.isCopy(l) {
		l.known = nil
		return nil
	}
	if k := files.liveKnown(); k != nil {
		if err := files.live.checkUnchanged(); err != nil { // a copy is not recognised after a truncation
			return err
		}
		if l.known == nil && k.Growing {
			f.app.Talk("warning: %s was edited or created without a rotation of %s; it is added from its start, so lines may be stored twice", l.Name(), f.path)
		}
	}
	if err := f.read(ctx, l); err != nil {
		return err
	}
	if k := l.known; k != nil {
		k.finish()
		k.Modified, k.Packed, f.unsaved = l.info.ModTime(), l.packed, true
	}
	return f.recogniseLive(files.live) // it may continue this file, or have had only its header
}
