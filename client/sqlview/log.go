package sqlview

import (
	"iter"

	"connectrpc.com/connect"

	"graven/internal/service/logwindow"
)

func (w view) Record(seq uint64) ([]byte, error) {
	if line, known := w.near.lines[seq]; known {
		return line, nil
	}
	r, err := w.Client.Record(w.Context, seq)
	if err != nil {
		return nil, said(err)
	}
	return r.Line, nil
}

// keepRecord remembers a verified line, unless it is nil. A history shows the time and the actor of each version.
func (n *near) keepRecord(seq uint64, line []byte) {
	if line == nil {
		return
	}
	if n.lines == nil || n.lineBytes+len(line) > maxNear {
		n.lines, n.lineBytes = map[uint64][]byte{}, 0
	}
	n.lines[seq] = line
	n.lineBytes += len(line)
}

// ScanLog yields the lines of a run of records. It fetches them in pages, because a server may record each request.
func (w view) ScanLog(first, last uint64, reverse bool) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		window := logwindow.Window{Grows: true}
		for i := range last - first + 1 {
			seq := first + i
			if reverse {
				seq = last - i
			}
			line, err := w.scanned(&window, seq, first, last, reverse)
			if !yield(line, err) || err != nil {
				return
			}
		}
	}
}

// scanned returns the next record of a scan.
func (w view) scanned(window *logwindow.Window, seq, first, last uint64, reverse bool) (line []byte, err error) {
	if line, ahead := window.Line(seq); ahead {
		return line, nil
	}
	switch {
	case w.noPages || first == last:
		return w.Record(seq)
	case reverse:
		line, err = window.Backward(w.Context, w.Client, seq, first)
	default:
		line, err = window.Forward(w.Context, w.Client, seq, last+1)
	}
	// Proofs of single records need a lesser role than the stream, and also pass a gateway that has no streams.
	if code := connect.CodeOf(err); code == connect.CodePermissionDenied || code == connect.CodeUnimplemented {
		w.noPages = true
		return w.Record(seq)
	}
	return line, said(err)
}
