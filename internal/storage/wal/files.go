package wal

import (
	"errors"

	"graven/internal/storage/fsx"
)

// file is a file that may be written.
//
// Invariant: if not free, the frames [0, end) are synced, but for the last one
// while the log is unsynced.
type file struct {
	name       string
	f          fsx.File
	size       int64  // room for frames; a multiple of pageBytes
	free       bool   // marked by its length
	unsure     bool   // the mark was taken away, and that may not be on the disk yet
	sized      bool   // its length is known to be durable
	filled     int64  // so many bytes were written since Open, so an append there takes no new disk space
	bad        bool   // its first frame is none, and no zeros
	generation uint64 // of its newest frames; 0: none
	salt       uint64
	first      uint64 // seq of the first record in them
	end        int64  // behind the last of them
	last       uint64 // height of the last of them
}

// olderFile orders files by generation; those never used come first.
func olderFile(a, b *file) int {
	switch {
	case a.generation < b.generation:
		return -1
	case a.generation > b.generation:
		return 1
	}
	return 0
}

// openFiles opens for writing what Read found.
func (w *WAL) openFiles() error {
	for _, f := range w.files {
		if f.f != nil {
			continue
		}
		var err error
		if f.f, err = w.dir.Append(f.name, false); err != nil {
			return err
		}
	}
	return nil
}

// mark makes a file free, durably.
func (w *WAL) mark(f *file) error {
	if f.free {
		return nil
	}
	if err := f.f.Truncate(f.size + markBytes); err != nil {
		return err
	}
	if err := f.f.Sync(); err != nil {
		return w.fail(err)
	}
	f.free, f.unsure = true, false
	return nil
}

// unmark ends a file's being free. It is not synced.
func (w *WAL) unmark(f *file) error {
	if !f.free {
		return nil
	}
	if err := f.f.Truncate(f.size); err != nil {
		return w.fail(err)
	}
	f.free, f.unsure = false, true
	return nil
}

// clearHead removes a bad first frame from a free file, so that no Read finds it any more.
func (w *WAL) clearHead(f *file) error {
	if !f.bad {
		return nil
	}
	if _, err := f.f.WriteAt(make([]byte, pageBytes), 0); err != nil {
		return err
	}
	if err := f.f.Sync(); err != nil {
		return w.fail(err)
	}
	f.bad = false
	return nil
}

// reserve makes sure that a frame fits into cur or next.
func (w *WAL) reserve(frame int64) error {
	if w.cur.fits(frame) {
		return w.fill(w.cur, frame)
	}
	if w.next.fits(frame) {
		return w.fill(w.next, frame)
	}
	f := w.next
	if f == nil {
		f = w.reusable()
	}
	if f == nil {
		f = &file{name: fileName(len(w.files)), free: true}
		var err error
		if f.f, err = w.dir.Append(f.name, true); err != nil {
			return err
		}
		w.files = append(w.files, f)
	}
	if err := w.mark(f); err != nil {
		return err
	}
	if err := w.resize(f, max(f.size, roundUp(frame), w.opts.FileBytes)); err != nil {
		return err
	}
	f.end = 0
	w.next = f
	return w.fill(f, frame)
}

// fits reports whether a file has room for a frame behind its last one.
func (f *file) fits(frame int64) bool { return f != nil && f.sized && f.end+frame <= f.size }

// reusable returns a file of which nothing is needed, nil if there is none: the
// one with the oldest generation, so that those left are the newest without a
// gap. One that was never used comes last: making it may have failed for want
// of room. The newest generation is never among them, so that the group synced
// last is in the log until the next one is.
func (w *WAL) reusable() *file {
	w.mu.Lock()
	forgotten := w.forgotten
	w.mu.Unlock()
	var best *file
	for _, f := range w.files {
		switch {
		case f.generation != 0 && f.generation == w.newest:
		case !f.free && f.last >= forgotten:
		case best == nil || best.generation == 0 || f.generation != 0 && f.generation < best.generation:
			best = f
		}
	}
	return best
}

// resize gives a free file its length, durably. The new part is a hole until fill reaches it.
//
// What a crash leaves: the file as it was, or with its new length, marked. Both are free.
func (w *WAL) resize(f *file, size int64) error {
	if f.sized && f.size == size {
		return nil
	}
	f.sized = false
	if err := f.f.Truncate(size + markBytes); err != nil {
		return err
	}
	if err := f.f.Sync(); err != nil {
		return w.fail(err)
	}
	w.mu.Lock()
	w.size += size - f.size
	w.mu.Unlock()
	f.size, f.sized = size, true
	return nil
}

const (
	// fillBytes is the most that is written at once when a file is filled.
	fillBytes = 256 << 10
	// The filled part of a file doubles, in steps between these fractions of FileBytes.
	// A small vault then takes little disk space, and no group waits for a long step.
	leastStep, greatestStep = 128, 32
)

// fill allocates disk space for a frame at the end of f, and writes zeros over that space and
// a step beyond it. Appends there need no new space and change no metadata, which makes their
// syncs cheap. The zeros become durable with the next frame.
//
// What a crash leaves: any part of the zeros. They replace only a hole or frames that are no
// longer needed, because the synced frames of this generation end before f.filled.
func (w *WAL) fill(f *file, frame int64) error {
	need := min(roundUp(f.end+frame+endBytes), f.size)
	if need <= f.filled {
		return nil
	}
	step := min(max(f.filled, w.opts.FileBytes/leastStep), w.opts.FileBytes/greatestStep)
	to := min(max(need, roundUp(f.filled+step)), f.size)
	err := f.f.Reserve(f.filled, to-f.filled)
	if errors.Is(err, fsx.ErrNoSpace) && to > need {
		to = need // the frame alone may still fit
		err = f.f.Reserve(f.filled, to-f.filled)
	}
	if err != nil {
		return err
	}
	// Linux caches a file in pieces as large as the writes that made them, and a sync works
	// through the whole of each piece that was touched. So small frames get small pieces.
	zeros := make([]byte, min(to-f.filled, roundUp(frame), fillBytes))
	for f.filled < to {
		part := zeros[:min(int64(len(zeros)), to-f.filled)]
		if _, err := f.f.WriteAt(part, f.filled); err != nil {
			return err
		}
		f.filled += int64(len(part))
	}
	return nil
}
