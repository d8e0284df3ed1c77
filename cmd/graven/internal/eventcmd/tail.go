package eventcmd

// This file commits the lines of one file of a followed log.

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/format/record/events"
	"graven/internal/util/platform"
	"graven/internal/util/timex"
)

// quietFor is how long a rotated file must be unchanged before a last line without a line feed counts as complete.
const quietFor = time.Second

// resend sends the transaction again that a crash has interrupted.
func (f *follower) resend(ctx context.Context, logs []*logFile) error {
	c := f.cursor
	last := c.Files[len(c.Files)-1]
	for _, l := range logs {
		another := l.resembles == last && l.known != last
		if another || l.seek(c.Start) != nil {
			continue
		}
		text := make([]byte, min(last.Read.Size-c.Start, 2*events.MaxBatch+txBytes))
		_, err := io.ReadFull(l.plain, text)
		if _, _ = l.consumed.Write(text); err == nil && l.consumed.fingerprint() == last.Read { // Write never fails
			counted := f.total
			err = f.send(ctx, l.Name(), text)
			f.total = counted // an earlier run has counted them
			return err
		}
	}
	f.noteGap("no file has the lines that were being sent when the command ended; they may be MISSING from the stream")
	c.ID, f.unsaved = "", true
	return nil
}

// send commits the transaction that the cursor names. If an event was refused, it fails after the cursor has passed that line.
func (f *follower) send(ctx context.Context, name string, text []byte) error {
	c := f.cursor
	tx, err := f.screen(name, c.Start, text)
	if err != nil {
		return err
	}
	file := c.Files[len(c.Files)-1]
	f.lead = file.Lead
	if err := f.commit(ctx, &tx.lot, c.ID); err != nil {
		return err
	}
	file.Lead = f.lead
	c.ID, c.Start, c.Seq, c.Record, f.unsaved = "", 0, f.seq, recordHash(f.ledger, f.seq), true
	if tx.refusal == nil {
		return nil
	}
	file.Lead = "" // the next line must not take the time of the gap
	f.sayRecorded(tx.gaps)
	return errors.Join(tx.refusal, f.recordGaps(ctx)) // while other gaps wait, the cursor is not saved
}

// settle saves that no transaction is on its way. An idempotency id holds only for one actor, and the next run may have another.
func (f *follower) settle(ctx context.Context) error {
	if !f.unsaved || len(f.gaps) > 0 {
		return nil
	}
	f.unsaved = false
	return f.cursor.save(ctx)
}

// read adds the lines of a rotated file up to its end, or those of the log itself until a rotation.
func (f *follower) read(ctx context.Context, l *logFile) error {
	if err := l.resume(); err != nil {
		return err
	}
	in := bufio.NewReaderSize(l.plain, 64<<10)
	var text []byte // read, and not sent yet
	for changed, last := time.Now(), l.compressed; ; {
		before := len(text)
		var ended bool
		var err error
		if text, ended, err = readLines(in, text); err != nil {
			return fmt.Errorf("%s: %w", l.Name(), err)
		}
		if len(text) > before {
			changed = time.Now()
		}
		whole := bytes.LastIndexAny(text, "\r\n") + 1
		whole = len(text) - len(bytes.TrimLeft(text[whole:], "\x00")) // a hole is no part of the next line
		if ended && last || len(text)-whole > events.MaxEvent {
			whole = len(text)
		}
		if err := f.take(ctx, l, text, whole); err != nil {
			return err
		}
		if text = text[whole:]; !ended {
			continue
		}
		if l.Name() == f.path {
			f.origin = eventfiling.Live // it has caught up
		}
		if last && l.Name() == f.path {
			f.leave(l)
		}
		if last || l.Name() != f.path && len(text) == 0 {
			return nil
		}
		files, err := f.rotated()
		if err != nil {
			return err
		}
		if l.Name() == f.path && !sameFiles(files, f.listed) && (f.isLive(l) || includes(files, l)) {
			return nil
		}
		if last = time.Since(changed) >= quietFor && f.succeeded(l, files); last {
			continue
		}
		if before == len(text)+whole { // nothing came
			err = f.settle(ctx)
		}
		if err := errors.Join(err, timex.Sleep(ctx, pollEvery)); err != nil {
			return err
		}
	}
}

// readLines appends lines to text, until it has enough for a transaction or the file ends.
func readLines(in *bufio.Reader, text []byte) (_ []byte, ended bool, err error) {
	for lines := 0; len(text) <= events.MaxEvent && (lines == 0 || len(text) < txBytes && lines < txEvents); {
		piece, err := in.ReadSlice('\n')
		switch text = append(text, piece...); {
		case err == nil:
			lines++
		case errors.Is(err, io.EOF):
			return text, true, nil
		case errors.Is(err, bufio.ErrBufferFull):
			lines += bytes.Count(piece, []byte("\r"))
		default:
			return text, false, err
		}
	}
	return text, false, nil
}

// take saves the cursor, and commits the first n bytes of what was read. It takes fewer only if it fails at a refused line.
func (f *follower) take(ctx context.Context, l *logFile, text []byte, n int) error {
	info, err := l.Stat()
	if err != nil {
		return err
	}
	if err := l.checkUnchanged(); err != nil {
		return err
	}
	if !l.compressed && info.Size() < l.consumed.size+int64(len(text)) {
		return errMoved
	}
	if n == 0 {
		return nil
	}
	live := l.Name() == f.path && f.isLive(l)
	if live && f.rotatedMeanwhile() { // the fingerprint of a header shows no truncation, and the round must see a copy before Since passes it
		return errMoved
	}
	if l.consumed.size == 0 {
		if err := checkPlain(l.Name(), text); err != nil {
			return err
		}
	}
	c := f.cursor
	if l.known == nil {
		l.known = &knownFile{}
	}
	if live && info.ModTime().Before(time.Now()) {
		c.Since = info.ModTime()
	}
	n = f.throughRefused(text[:n])
	c.Start, c.ID = l.consumed.size, "events-"+rand.Text()
	_, _ = l.consumed.Write(text[:n]) // it never fails
	k := l.known
	k.Read, k.Trail, k.Packed = l.consumed.fingerprint(), k.Trail.add(text[:n]), fingerprint{}
	k.Modified, k.Growing = info.ModTime(), true
	if !os.SameFile(k.compared.file, info) {
		k.compared = comparison{}
	}
	c.Files = append(slices.DeleteFunc(c.Files, func(other *knownFile) bool { return other == k }), k)
	if err := c.save(ctx); err != nil { // a crash before this line sends the transaction before it again, and after it this one
		return err
	}
	return f.send(ctx, l.Name(), text[:n])
}

// rotatedMeanwhile reports whether there may be a rotated file that the round has not listed.
func (f *follower) rotatedMeanwhile() bool {
	files, err := f.rotated()
	return err != nil || slices.ContainsFunc(files, func(r rotated) bool {
		return !slices.ContainsFunc(f.listed, func(old rotated) bool { return os.SameFile(r.info, old.info) && r.name == old.name })
	})
}

// checkPlain refuses a file that is not lines of bytes, by its start.
func checkPlain(name string, head []byte) error {
	head = bytes.TrimLeft(head, "\x00")
	head = head[:min(len(head), eventfiling.BinarySample)]
	plain, err := eventlog.Decode(bytes.NewReader(head))
	if errors.Is(err, eventlog.ErrBinary) {
		return fmt.Errorf("%s: %w", name, err)
	}
	if err == nil {
		if decoded, _ := io.ReadAll(io.LimitReader(plain, eventfiling.BinarySample+1)); bytes.Equal(decoded, head) { // an error makes them differ
			return nil
		}
	}
	return fmt.Errorf("%s: %w: it is UTF-16, compressed or binary, and --follow reads only plain lines; add it without --follow", name, base.ErrInvalid)
}

// isLive reports whether a file has the log's name.
func (f *follower) isLive(l *logFile) bool {
	now, err := os.Stat(f.path)
	return err == nil && os.SameFile(l.info, now)
}

func includes(files []rotated, l *logFile) bool {
	return slices.ContainsFunc(files, func(r rotated) bool { return os.SameFile(r.info, l.info) })
}

// succeeded reports whether the log's name now belongs to another file, into which the program has begun to write.
func (f *follower) succeeded(l *logFile, files []rotated) bool {
	if f.isLive(l) {
		return false
	}
	if now, err := os.Stat(f.path); err == nil && now.Size() > 0 {
		return true
	}
	own, err := l.Stat()
	return err != nil || len(files) > 0 && files[len(files)-1].info.ModTime().After(own.ModTime())
}

// leave ends the reading of a file that was deleted, or moved out of sight.
func (f *follower) leave(l *logFile) {
	if l.known != nil {
		l.known.finish()
		f.unsaved = true
	}
	if !platform.HasName(l.File) {
		f.deleted = l.known
	}
	files, _ := f.rotated() // the next round reports an error
	if platform.HasName(l.File) && !includes(files, l) {
		f.noteGap("%s was rotated to an unknown name or folder; if it was rotated again at once, lines are MISSING from the stream", f.path)
		f.stop = cli.WithHint(fmt.Errorf("%w: %s was rotated to an unknown name or folder", base.ErrInvalid, f.path), f.renameAdvice())
	}
}
