package block

import "io"

// writeBehind writes a buffer to a file in the background, from front to back, so that its owner can fill the front
// again meanwhile. Its methods are for one goroutine, which must call wait at the end.
type writeBehind struct {
	background
	progress chan int // how much of the buffer is free again; closed at the end; nil if all of it is
	free     int
}

// writePiece is how much of the buffer is freed at a time.
const writePiece = 512 << 10

// write starts to write buf[from:] at an offset, after the previous write has succeeded.
func (w *writeBehind) write(f io.WriterAt, off int64, buf []byte, from int) error {
	progress := make(chan int, len(buf)/writePiece+1)
	err := w.start(func() error {
		defer close(progress)
		for at := from; at < len(buf); at += writePiece {
			piece := buf[at:min(at+writePiece, len(buf))]
			if _, err := f.WriteAt(piece, off+int64(at-from)); err != nil {
				return err
			}
			progress <- at + len(piece)
		}
		return nil
	})
	if err == nil {
		w.progress, w.free = progress, 0
	}
	return err
}

// claim waits until the first n bytes of the buffer may be changed. It returns the failure of a write that has ended.
func (w *writeBehind) claim(n int) error {
	for w.progress != nil && w.free < n {
		var open bool
		if w.free, open = <-w.progress; !open {
			w.progress = nil
			return w.wait()
		}
	}
	return w.err
}
