package copyfmt

import (
	"errors"
	"io"
)

// readLine collects the bytes of one row in r.buf, without its line end. It sets r.ended at the end
// of the input and at the end marker.
func (r *Reader) readLine() error {
	var q quoting
	for {
		run, err := r.plainRun()
		if errors.Is(err, io.EOF) {
			r.ended = true
			return nil
		} else if err != nil {
			return err
		}
		if run {
			q.escaping = false
			continue
		}
		c, _ := r.in.ReadByte() // plainRun has seen it in the buffer
		if r.opts.CSV {
			q.see(c, &r.opts)
		}
		switch {
		case (c == '\r' || c == '\n') && !q.inside:
			return r.lineEnd(c)
		case c == '\\' && (!r.opts.CSV || len(r.buf) == 0):
			if err := r.backslash(); err != nil || r.ended {
				return err
			}
			continue
		case c == '\n' && r.ending == "\n", c == '\r' && r.ending != "\n":
			r.line++
		}
		r.keep(c)
	}
}

// quoting tracks whether a line of CSV is inside quotes.
type quoting struct {
	inside   bool
	escaping bool // the last byte was an escape character that applies to the next
}

func (q *quoting) see(c byte, o *Options) {
	if c == o.Escape && o.Escape != o.Quote {
		q.escaping = q.inside && !q.escaping
		return
	}
	if c == o.Quote && !q.escaping {
		q.inside = !q.inside
	}
	q.escaping = false
}

// plainRun moves bytes without a special meaning from the input to r.buf. False: the next byte is special.
func (r *Reader) plainRun() (bool, error) {
	if len(r.buf) > MaxRow {
		return false, rowTooLong()
	}
	if _, err := r.in.Peek(1); err != nil {
		return false, err
	}
	ready, _ := r.in.Peek(r.in.Buffered())
	n := 0
	for n < len(ready) && !r.special[ready[n]] {
		n++
	}
	r.buf = append(r.buf, ready[:n]...)
	_, err := r.in.Discard(n)
	return n > 0, err
}

// keep adds a byte that may be a line break within a value.
func (r *Reader) keep(c byte) {
	if c == '\r' || c == '\n' && (len(r.buf) == 0 || r.buf[len(r.buf)-1] != '\r') {
		r.passed++
	}
	r.buf = append(r.buf, c)
}

// peek returns the byte at offset i of the unread input; false: the input ends before it.
func (r *Reader) peek(i int) (byte, bool, error) {
	b, err := r.in.Peek(i + 1)
	if errors.Is(err, io.EOF) {
		return 0, false, nil
	} else if err != nil {
		return 0, false, err
	}
	return b[i], true, nil
}

// lineEnd finishes the line end that begins with c, and checks that it is of the same kind as the first.
func (r *Reader) lineEnd(c byte) error {
	ending := "\n"
	if c == '\r' {
		ending = "\r"
	}
	if c == '\r' && (r.ending == "" || r.ending == "\r\n") {
		next, _, err := r.peek(0)
		if err != nil {
			return err
		}
		if next == '\n' {
			ending = "\r\n"
			_, _ = r.in.Discard(1)
		}
	}
	if r.ending == "" || r.ending == ending {
		r.ending = ending
		r.passed++
		return nil
	}
	name, escape := "newline", `\n`
	if c == '\r' {
		name, escape = "carriage return", `\r`
	}
	if r.opts.CSV {
		err := badData("unquoted %s found in data", name)
		err.Hint = "Use quoted CSV field to represent " + name + "."
		return err
	}
	err := badData("literal %s found in data", name)
	err.Hint = `Use "` + escape + `" to represent ` + name + "."
	return err
}

// backslash handles a backslash that may begin the end marker. In the text format the marker also
// counts at the end of a row's data, and any other byte after a backslash belongs to the value.
func (r *Reader) backslash() error {
	next, more, err := r.peek(0)
	if err != nil {
		return err
	}
	if next == '.' {
		if r.ended, err = r.endMarker(); r.ended || err != nil {
			return err
		}
	}
	r.buf = append(r.buf, '\\')
	if more && !r.opts.CSV {
		_, _ = r.in.Discard(1)
		r.keep(next)
	}
	return nil
}

// endMarker reports whether a line end follows the backslash and the unread point, and then consumes
// both. In CSV, anything else after them is data.
func (r *Reader) endMarker() (bool, error) {
	const corrupt, mismatch = "end-of-copy marker corrupt", "end-of-copy marker does not match previous newline style"
	notMarker := func(why string) (bool, error) {
		if r.opts.CSV {
			return false, nil
		}
		return false, badData("%s", why)
	}
	size := 2
	c, _, err := r.peek(1)
	if err == nil && r.ending == "\r\n" {
		if c == '\n' {
			return notMarker(mismatch)
		} else if c != '\r' {
			return notMarker(corrupt)
		}
		size++
		c, _, err = r.peek(2)
	}
	switch {
	case err != nil:
		return false, err
	case c != '\r' && c != '\n':
		return notMarker(corrupt)
	case r.ending != "" && c != r.ending[len(r.ending)-1]:
		return false, badData(mismatch)
	}
	_, err = r.in.Discard(size)
	return true, err
}
