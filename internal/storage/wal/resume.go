package wal

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/storage/fsx"
)

// ErrDamaged says that a log cannot be resumed, because groups in it are lost.
var ErrDamaged = errors.New("write-ahead log is damaged")

// found is what the last Read has found, for Resume.
type found struct {
	frames  []pending
	tail    *header // of the last group; nil: there is none
	damaged bool
}

// before is the state of the log before the last Append.
type before struct {
	last   *header // of the group before it
	end    int64   // of cur
	height uint64  // of the last frame in cur before it
}

// Resume goes on behind what Read returned and keeps all of it until it is forgotten: call it
// instead of Reset when that is nowhere else. The next group must follow the last one that was
// read; it begins a new generation in another file, so a torn frame is never written over.
//
// Resume makes durable what was read: a killed process may have written its last group without a
// sync, or with one that failed. Behind a failed one another sync proves nothing, as the system
// may have dropped what it could not write and show it all the same; so that group is written again.
// ErrDamaged refuses a log whose Report has damage, and changes nothing.
//
// What a crash leaves: the same groups, or all but one that was never synced. The newest file counts
// while it is marked free only because it is the newest, so its mark goes, durably, before anything
// newer is written; and not before its first frame is durable, or that would look like damage.
func (w *WAL) Resume() error {
	if err := w.usable(); err != nil {
		return err
	}
	switch {
	case !w.read:
		return fmt.Errorf("resume: %w: not read yet", ErrNotReady)
	case w.ready:
		return fmt.Errorf("resume: %w: already in use", ErrNotReady)
	case w.found.damaged:
		return fmt.Errorf("resume: %w: %s", ErrDamaged, w.dir.Path())
	}
	if err := w.openFiles(); err != nil {
		return err
	}
	for _, f := range slices.SortedFunc(slices.Values(w.files), olderFile) {
		if f.generation != 0 && f.generation == w.newest {
			if err := w.rewriteLast(f); err != nil {
				return w.fail(err)
			}
			f.free = true // whatever it seems to be: the mark may be back after a power cut
			if err := w.unmark(f); err != nil {
				return err
			}
		}
		if err := f.f.Sync(); err != nil {
			return w.fail(err)
		}
		f.unsure = false
		// A bad first frame in a free file is a torn one. It would be reported again and again.
		if err := w.clearHead(f); err != nil {
			return w.fail(err)
		}
	}
	w.ready, w.cur, w.next, w.last = true, nil, nil, w.found.tail
	w.mu.Lock()
	w.pending, w.bytes, w.forgotten = w.found.frames, 0, 0
	for _, p := range w.pending {
		w.bytes += p.bytes
	}
	w.mu.Unlock()
	w.found = found{}
	w.findOldest()
	return nil
}

// rewriteLast writes the last frame of the newest file again, as it is, and makes it durable.
func (w *WAL) rewriteLast(f *file) error {
	if f.end == 0 {
		return nil
	}
	off := f.end - w.found.frames[len(w.found.frames)-1].bytes
	for part := make([]byte, min(fillBytes, f.end-off)); off < f.end; off += int64(len(part)) {
		part = part[:min(int64(len(part)), f.end-off)]
		if err := fsx.ReadFull(f.f, part, off); err != nil {
			return err
		}
		if _, err := f.f.WriteAt(part, off); err != nil {
			return err
		}
	}
	return f.f.Sync()
}

// TakeBack takes the group appended last back, which was not synced: the next one has its
// height and stands in its place. Until that one is synced a crash may leave either of them,
// or neither. So it serves for groups that say nothing of which anybody was told, and that the
// next one says again.
func (w *WAL) TakeBack() error {
	if err := w.usable(); err != nil {
		return err
	}
	if !w.unsynced {
		return fmt.Errorf("undo append: %w: the last group is already synced", ErrNotReady)
	}
	height := w.last.newest()
	w.last, w.cur.end, w.cur.last, w.unsynced = w.before.last, w.before.end, w.before.height, false
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.pending) - 1; n >= 0 && w.pending[n].height == height { // otherwise it was forgotten
		w.bytes -= w.pending[n].bytes
		w.pending = w.pending[:n]
	}
	return nil
}

// Held returns how many files hold a group that is not forgotten, or the newest one: those that
// cannot be used again yet. Only the goroutine that uses the log may call it.
func (w *WAL) Held() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	held := 0
	for _, f := range w.files {
		if f.generation != 0 && (f.generation == w.newest || !f.free && f.last >= w.forgotten) {
			held++
		}
	}
	return held
}
