package vaultdir

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
)

// MaxFrameHead is more than the bytes of a frame's first line.
const MaxFrameHead = 96

// OpenWalk reads the first frames of an open block and verifies each.
type OpenWalk struct {
	Name   string
	In     fsx.File
	Header []byte
	Count  int                       // frames
	Mend   func(id record.ID) []byte // a second copy of an artifact, nil if there is none
	Hole   func(id record.ID) bool   // the artifact is known to be lost, so its frame is copied as it is; may be nil
	Mended int
}

// Copy puts out header and frames, and returns how many bytes that is. Nothing
// of an artifact is put out before it was hashed.
func (w *OpenWalk) Copy(to io.Writer) (size int64, err error) {
	w.Mended = 0
	damage := w.damage
	length, err := w.In.Size()
	if err != nil {
		return 0, err
	}
	head := make([]byte, len(w.Header))
	if n, err := w.In.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	} else if !bytes.Equal(head[:n], w.Header) {
		return 0, damage(0, "header %q, expected %q", head[:n], w.Header)
	}
	if _, err := to.Write(w.Header); err != nil {
		return 0, err
	}
	at := int64(len(w.Header))
	seen := make(map[record.ID]struct{}, w.Count)
	for range w.Count {
		frame, id, err := w.frame(at, length, damage)
		if err != nil {
			return at, err
		}
		if _, twice := seen[id]; twice { // a misdirected write, which startup may have skipped
			return at, damage(at, "artifact %v is in the block twice", flaw.Value(id))
		}
		seen[id] = struct{}{}
		if _, err := to.Write(frame); err != nil {
			return at, err
		}
		at += int64(len(frame))
	}
	return at, nil
}

func (w *OpenWalk) damage(offset int64, format string, args ...any) error {
	err := flaw.Errorf("%w: %s, offset %d: %s", base.ErrDamaged, flaw.File(w.Name), flaw.Offset(offset), fmt.Sprintf(format, args...))
	return flaw.With(err, args...)
}

// CopyRange is [OpenWalk.Copy] for the frames between two offsets.
func (w *OpenWalk) CopyRange(to io.Writer, from, end int64) error {
	w.Mended = 0
	for at := from; at < end; {
		frame, _, err := w.frame(at, end, w.damage)
		if err == nil {
			_, err = to.Write(frame)
		}
		if err != nil {
			return err
		}
		at += int64(len(frame))
	}
	return nil
}

// frame reads and verifies the frame at an offset of a file of a length.
func (w *OpenWalk) frame(at, length int64, damage func(int64, string, ...any) error) ([]byte, record.ID, error) {
	head := make([]byte, MaxFrameHead)
	n, err := w.In.ReadAt(head, at)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, record.ID{}, fmt.Errorf("%s, offset %d: %w", w.Name, at, err)
	}
	id, size, headLen, err := block.ParseFrameHeader(head[:n])
	if err != nil {
		return nil, id, damage(at, "%v", err)
	}
	end := at + int64(headLen) + size + 1
	if size < 0 || end < at || end > length {
		return nil, id, damage(at, "an artifact has %d bytes, but the file has only %d", size, length)
	}
	frame := make([]byte, end-at)
	if _, err := w.In.ReadAt(frame, at); err != nil && !errors.Is(err, io.EOF) {
		return nil, record.ID{}, fmt.Errorf("%s, offset %d: %w", w.Name, at, err)
	}
	body := frame[headLen : len(frame)-1]
	if got := record.IDOf(body); got != id {
		healed := w.Mend(id)
		if healed == nil && w.Hole != nil && w.Hole(id) {
			return frame, id, nil
		}
		if len(healed) != len(body) || record.IDOf(healed) != id {
			return nil, id, damage(at+int64(headLen), "artifact %v has SHA-256 %s", flaw.Value(id), got.Hex())
		}
		copy(body, healed)
		w.Mended++
	}
	frame[len(frame)-1] = '\n' // of no meaning of its own; sealing would refuse another
	return frame, id, nil
}
