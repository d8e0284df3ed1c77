package sqlview

import (
	"errors"
	"iter"
	"maps"
	"slices"

	"connectrpc.com/connect"

	"graven/internal/client/logwindow"
	"graven/internal/engine/base"
	"graven/internal/format/record"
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

// The bounds of [view.KeysWritten]. Beyond them a list is likely to be cheaper, and a read ledger records each request.
const (
	// youngLog is how many records a server replays quickly, to prove a list of the past.
	youngLog                          = 2048
	maxWritingRecords, maxWrittenKeys = 1024, 256
	// maxSingleRequests bounds those for one record, or for the ops of one.
	maxSingleRequests = 16
)

// KeysWritten returns, in order, the keys of the view's space that the records from first to last have put or deleted.
// known is false if a list is cheaper, or the log may not be read.
func (w view) KeysWritten(first, last uint64) (keys []string, known bool, err error) {
	if first > last || last < youngLog || last-first >= maxWritingRecords {
		return nil, first > last, nil
	}
	written, requests := map[string]bool{}, maxSingleRequests
	for line, err := range w.ScanLog(first, last, false) {
		var ops []record.Op
		if err == nil {
			ops, known, err = w.fewOps(line, &requests)
		}
		if errors.Is(err, base.ErrDenied) {
			return nil, false, nil
		}
		for i := range ops {
			if ops[i].Kind.WritesKey() && ops[i].Space == w.space {
				written[string(ops[i].Key)] = true
			}
		}
		tooMany := len(written) > maxWrittenKeys || w.noPages && last-first >= maxSingleRequests
		if err != nil || !known || tooMany {
			return nil, false, err
		}
	}
	return slices.Sorted(maps.Keys(written)), true, nil
}

// fewOps returns the ops of a verified line, or false if they are too many, or no request is left to fetch them.
func (w view) fewOps(line []byte, requests *int) ([]record.Op, bool, error) {
	rec, err := record.Parse(line)
	if err != nil {
		return nil, false, err
	}
	switch tx, isTx := rec.Body.(*record.Tx); {
	case !isTx:
		return nil, true, nil
	case tx.Wide == nil:
		return tx.Ops, true, nil
	case tx.Wide.Count > maxWrittenKeys || *requests == 0:
		return nil, false, nil
	default:
		*requests--
		ops, err := w.Client.Ops(w.Context, rec.Seq, tx)
		return ops, true, said(err)
	}
}
