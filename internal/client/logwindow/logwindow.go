// Package logwindow reads the log of a server ahead, for a reader that asks for one record after another.
//
// A server may record each request in a read ledger, so a request for each record would make that ledger as long as
// the log. If the log is the read ledger itself, any fixed number of records for each request lets it grow by a fixed
// share with every scan. So there the windows grow while a scan continues, up to a bound in bytes.
package logwindow

import (
	"context"
	"slices"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/wire/paging"
)

const (
	firstLength = 1000     // records
	growth      = 4        // from one window of a scan to the next
	maxBytes    = 32 << 20 // of the lines and values in a window
)

// Window holds a run of verified records. The zero value is empty. It is not safe for concurrent use.
type Window struct {
	// Grows makes each window of a scan longer than the previous one.
	Grows bool
	// Values asks a read ledger for the values of its records.
	Values bool

	pages []client.RecordPage
	bytes int
}

// Set replaces the window by one verified line.
func (w *Window) Set(seq uint64, line []byte) {
	w.pages = []client.RecordPage{{First: seq, Lines: [][]byte{line}}}
	w.bytes = len(line)
}

// Line returns a record if the window has it.
func (w *Window) Line(seq uint64) ([]byte, bool) {
	p := w.pageOf(seq)
	if p == nil {
		return nil, false
	}
	return p.Lines[seq-p.First], true
}

// Value returns a value of a record if the window has it.
func (w *Window) Value(seq uint64, id record.ID) (value []byte, ok bool) {
	if p := w.pageOf(seq); p != nil {
		value, ok = p.Values[id]
	}
	return value, ok
}

func (w *Window) pageOf(seq uint64) *client.RecordPage {
	i := slices.IndexFunc(w.pages, func(p client.RecordPage) bool { return seq >= p.First && seq < endOf(p) })
	if i < 0 {
		return nil
	}
	return &w.pages[i]
}

// Forward fetches record seq and later ones before end, and returns the first.
func (w *Window) Forward(ctx context.Context, c *client.Client, seq, end uint64) ([]byte, error) {
	end = min(end, seq+w.nextLength(seq-1))
	w.pages, w.bytes = nil, 0
	for p, err := range c.Records(ctx, seq, end, client.RecordsOptions{Values: w.Values}) {
		if err != nil {
			return nil, err
		}
		if w.add(p); w.bytes > maxBytes {
			break
		}
	}
	line, _ := w.Line(seq)
	return line, nil
}

// Backward fetches record seq and earlier ones from first on, and returns the last.
func (w *Window) Backward(ctx context.Context, c *client.Client, seq, first uint64) ([]byte, error) {
	first = seq + 1 - min(seq+1-first, w.nextLength(seq+1))
	w.pages, w.bytes = nil, 0
	for p, err := range c.Records(ctx, first, seq+1, client.RecordsOptions{Values: w.Values}) {
		if err != nil {
			return nil, err
		}
		for w.add(p); w.bytes > maxBytes && len(w.pages) > 1; {
			w.bytes -= sizeOf(w.pages[0])
			w.pages = slices.Delete(w.pages, 0, 1)
		}
	}
	line, _ := w.Line(seq)
	return line, nil
}

// nextLength returns the number of records for the window that follows a record in a scan.
func (w *Window) nextLength(previous uint64) uint64 {
	if !w.Grows || w.pageOf(previous) == nil {
		return firstLength
	}
	length := endOf(w.pages[len(w.pages)-1]) - w.pages[0].First
	fits := length * (maxBytes * 7 / 8) / uint64(max(w.bytes, 1)) // the next records may be a little longer
	return max(firstLength, min(growth*length, fits, paging.MaxRecords))
}

func (w *Window) add(p client.RecordPage) {
	w.pages = append(w.pages, p)
	w.bytes += sizeOf(p)
}

func endOf(p client.RecordPage) uint64 { return p.First + uint64(len(p.Lines)) }

func sizeOf(p client.RecordPage) (size int) {
	for _, line := range p.Lines {
		size += len(line)
	}
	for _, value := range p.Values {
		size += len(value)
	}
	return size
}
