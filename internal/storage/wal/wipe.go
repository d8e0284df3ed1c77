package wal

import (
	"bytes"
	"fmt"
	"slices"

	"graven/internal/storage/fsx"
)

// Wipe overwrites with zeros all that the files hold, including what earlier uses left in them. Every group must be
// forgotten. The next group must still follow the last one. Wipe fills no hole, so it needs no new disk space. After an
// error it may be called again; only a failed sync poisons the log.
//
// What a crash leaves: as for [WAL.Reset] and then [WAL.Clear]. The rest of a file is overwritten only when no Read
// looks at it any more.
func (w *WAL) Wipe() error {
	if err := w.writable(); err != nil {
		return err
	}
	if groups, _ := w.Pending(); groups > 0 {
		return fmt.Errorf("wipe: %w: %d groups are not forgotten", ErrNotReady, groups)
	}
	for _, f := range slices.SortedFunc(slices.Values(w.files), olderFile) {
		if err := w.mark(f); err != nil {
			return err
		}
	}
	w.cur, w.next = nil, nil
	if err := w.Clear(); err != nil {
		return err
	}
	if w.last != nil {
		w.mu.Lock()
		w.oldest = w.last.first + w.last.records
		w.mu.Unlock()
	}
	for _, f := range w.files {
		if err := w.zero(f); err != nil {
			return err
		}
	}
	return nil
}

// zero overwrites the pages of a free file that hold anything, durably.
func (w *WAL) zero(f *file) error {
	buf, zeros := make([]byte, min(fillBytes, f.size)), make([]byte, min(fillBytes, f.size))
	for off := int64(0); off < f.size; off += fillBytes {
		part := buf[:min(fillBytes, f.size-off)]
		if err := fsx.ReadFull(f.f, part, off); err != nil {
			return err
		}
		for from := 0; from < len(part); {
			to := from
			for to < len(part) && !bytes.Equal(part[to:to+pageBytes], zeros[:pageBytes]) {
				to += pageBytes
			}
			if to > from {
				if _, err := f.f.WriteAt(zeros[:to-from], off+int64(from)); err != nil {
					return err
				}
			}
			from = to + pageBytes
		}
	}
	// Also if nothing was written: the zeros that were read may be those of a process that was killed before its sync.
	if err := f.f.Sync(); err != nil {
		return w.fail(err)
	}
	return nil
}
