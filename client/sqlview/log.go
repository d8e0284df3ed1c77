package sqlview

import (
	"errors"
	"iter"
	"maps"
	"slices"

	"connectrpc.com/connect"

	"graven"
	"graven/internal/service/logwindow"
	"graven/record"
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

// The bounds of [view.KeysWritten]. The caller asks for each key by itself, so beyond them a list is likely to be cheaper.
const maxWritingRecords, maxWrittenKeys = 1024, 256

// KeysWritten returns, in order, the keys of the view's space that the records from first to last have put or deleted.
// known is false if there are too many, or the log may not be read.
func (w view) KeysWritten(first, last uint64) (keys []string, known bool, err error) {
	if first > last || last-first >= maxWritingRecords {
		return nil, first > last, nil
	}
	written := map[string]bool{}
	for line, err := range w.ScanLog(first, last, false) {
		var ops []record.Op
		if err == nil {
			ops, known, err = w.fewOps(line)
		}
		if errors.Is(err, graven.ErrDenied) {
			return nil, false, nil
		}
		for i := range ops {
			if ops[i].Kind.WritesKey() && ops[i].Space == w.space {
				written[string(ops[i].Key)] = true
			}
		}
		if err != nil || !known || len(written) > maxWrittenKeys {
			return nil, false, err
		}
	}
	return slices.Sorted(maps.Keys(written)), true, nil
}

// fewOps returns the ops of a verified line, or false if they are too many to fetch.
func (w view) fewOps(line []byte) ([]record.Op, bool, error) {
	rec, err := record.Parse(line)
	if err != nil {
		return nil, false, err
	}
	tx, isTx := rec.Body.(*record.Tx)
	if !isTx || tx.Wide != nil && tx.Wide.Count > maxWrittenKeys {
		return nil, !isTx, nil
	}
	ops, err := w.Client.Ops(w.Context, rec.Seq, tx)
	return ops, true, said(err)
}
