package copyfmt

import (
	"encoding/binary"
	"strings"
)

// A Writer formats rows. It passes each to one call of a function, because some clients expect a
// message for each row.
type Writer struct {
	opts    Options
	give    func(data []byte) error
	started bool
	buf     []byte
}

// NewWriter returns a writer that passes its data to give, which must not keep the slice.
func NewWriter(give func(data []byte) error, o Options) *Writer {
	return &Writer{opts: o, give: give}
}

// Write writes one row, after the header if it is the first. A nil value is NULL.
func (w *Writer) Write(values []*string) error {
	if err := w.start(); err != nil {
		return err
	}
	if !w.opts.Binary {
		return w.line(values, w.opts.ForceQuote)
	}
	w.buf = binary.BigEndian.AppendUint16(w.buf, uint16(len(values)))
	for _, v := range values {
		if v == nil {
			w.buf = append(w.buf, "\xff\xff\xff\xff"...)
		} else {
			w.buf = append(binary.BigEndian.AppendUint32(w.buf, uint32(len(*v))), *v...)
		}
	}
	return w.flush()
}

// Close ends the data. If there were no rows, it writes the header first.
func (w *Writer) Close() error {
	if err := w.start(); err != nil || !w.opts.Binary {
		return err
	}
	w.buf = append(w.buf, "\xff\xff"...)
	return w.flush()
}

func (w *Writer) start() error {
	if w.started {
		return nil
	}
	w.started = true
	if w.opts.Binary { // no flags and no extension; it leaves with the first row
		w.buf = append(w.buf, signature+"\x00\x00\x00\x00\x00\x00\x00\x00"...)
	}
	if !w.opts.Header {
		return nil
	}
	names := make([]*string, len(w.opts.Columns))
	for i := range names {
		names[i] = &w.opts.Columns[i]
	}
	return w.line(names, nil)
}

func (w *Writer) flush() error {
	data := w.buf
	w.buf = w.buf[:0]
	return w.give(data)
}

func (w *Writer) line(values []*string, alwaysQuoted []bool) (err error) {
	for i, v := range values {
		if i > 0 {
			w.buf = append(w.buf, w.opts.Delimiter)
		}
		switch {
		case v == nil:
			w.buf = append(w.buf, w.opts.Null...)
		case !w.opts.CSV:
			w.escape(*v)
		case forced(alwaysQuoted, i) || w.needsQuotes(*v):
			w.quote(*v)
		default:
			w.buf = append(w.buf, *v...)
		}
	}
	if w.buf, err = w.opts.Encoding.encode(append(w.buf, '\n')); err != nil {
		return err
	}
	return w.flush()
}

func (w *Writer) escape(text string) {
	for i := range len(text) {
		c := text[i]
		if c < ' ' {
			if at := strings.IndexByte(escaped, c); at >= 0 {
				w.buf = append(w.buf, '\\', letters[at])
				continue
			}
		}
		if c == '\\' || c == w.opts.Delimiter {
			w.buf = append(w.buf, '\\')
		}
		w.buf = append(w.buf, c)
	}
}

func (w *Writer) needsQuotes(text string) bool {
	for i := range len(text) {
		if c := text[i]; c == w.opts.Delimiter || c == w.opts.Quote || c == '\n' || c == '\r' {
			return true
		}
	}
	return text == w.opts.Null || len(w.opts.Columns) == 1 && text == `\.`
}

func (w *Writer) quote(text string) {
	w.buf = append(w.buf, w.opts.Quote)
	for i := range len(text) {
		if text[i] == w.opts.Quote || text[i] == w.opts.Escape {
			w.buf = append(w.buf, w.opts.Escape)
		}
		w.buf = append(w.buf, text[i])
	}
	w.buf = append(w.buf, w.opts.Quote)
}
