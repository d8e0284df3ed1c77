package eventfiling

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"graven/internal/format/record/events"
)

const whiteSpace = " \t\r\n"

// lookahead is an input that can be examined before it is consumed. It reads only when a question requires more bytes, so it
// does not wait needlessly on a pipe. A read invalidates slices of unread, but not offsets in it.
type lookahead struct {
	unread []byte
	from   io.Reader // nil once it has ended, and for an input in memory
	err    error     // why it ended, unless that was its end
	buffer []byte
}

// more reads once, and reports whether the input had not ended before.
func (in *lookahead) more() bool {
	if in.from == nil {
		return false
	}
	have := len(in.unread)
	if have == cap(in.unread) {
		if have >= len(in.buffer)/2 {
			in.buffer = make([]byte, 2*have+64<<10)
		}
		in.unread = append(in.buffer[:0], in.unread...)
	}
	n, err := in.from.Read(in.unread[have:cap(in.unread)])
	in.unread = in.unread[:have+n]
	if err != nil {
		in.from = nil
	}
	if !errors.Is(err, io.EOF) {
		in.err = err
	}
	return true
}

// has reports whether the input has a byte at an offset.
func (in *lookahead) has(at int) bool {
	for at >= len(in.unread) {
		if !in.more() {
			return false
		}
	}
	return true
}

// take consumes n bytes, and returns them.
func (in *lookahead) take(n int) []byte {
	taken := in.unread[:n]
	in.unread = in.unread[n:]
	return taken
}

// skip returns the first byte from an offset on that is not in a set, with its offset. The byte is 0 if none comes soon.
func (in *lookahead) skip(at int, set string) (next byte, offset int) {
	for limit := at + events.MaxEvent; at < limit && in.has(at); at++ {
		if strings.IndexByte(set, in.unread[at]) < 0 {
			return in.unread[at], at
		}
	}
	return 0, at
}

// dropMark consumes a byte order mark.
func (in *lookahead) dropMark() {
	for i := range len(byteOrderMark) {
		if !in.has(i) || in.unread[i] != byteOrderMark[i] {
			return
		}
	}
	in.take(len(byteOrderMark))
}

// line returns the length of the next line with its end, or 0 if there is none. Of a line that is too long for an event it
// returns a piece. If no LF has come yet, it returns all lines that end with CR, unless that may be white space in an object.
func (in *lookahead) line() (n int, isPiece bool) {
	for searched := 0; ; {
		window := in.unread[:min(len(in.unread), events.MaxBatch+1)]
		if end := bytes.IndexByte(window[searched:], '\n'); end >= 0 {
			return searched + end + 1, false
		}
		if end := bytes.LastIndexByte(window[searched:], '\r'); end >= 0 && !isOpenObject(window[:searched+end]) {
			return searched + end + 1, false
		}
		searched = len(window)
		switch {
		case searched > events.MaxBatch:
			return events.MaxEvent, true
		case in.more():
		case in.err != nil: // the last line may be cut off
			return 0, false
		default:
			return searched, false
		}
	}
}

func isOpenObject(text []byte) bool {
	first, at := skip(text, 0, whiteSpace)
	return first == '{' && endOfValue(text, at) == unfinished
}

// What [lookahead.endOfValue] returns in place of an offset.
const (
	malformed  = -1
	unfinished = -2 // at the limit, or at the end of the input
)

// scalarBytes are those of numbers, true, false and null.
const scalarBytes = "0123456789+-.Eaeflnrstu"

// endOfValue returns the offset after the JSON value that begins at an offset. It does not validate the value, but gives up
// early on text, and on lines of JSON after one that was cut off.
func (in *lookahead) endOfValue(at, limit int) int { return in.endOfNested(at, limit, 0) }

// endOfNested is [lookahead.endOfValue] from an offset at which so many objects or arrays are open.
func (in *lookahead) endOfNested(at, limit, depth int) int {
	valueMayBegin := true
	for at < limit && in.has(at) {
		switch c := in.unread[at]; c {
		case ' ', '\t', '\r', '\n':
			at++
		case ',', ':':
			at, valueMayBegin = at+1, true
		case '}', ']':
			at, depth, valueMayBegin = at+1, depth-1, false
		case '{', '[':
			if !valueMayBegin {
				return malformed
			}
			at, depth = at+1, depth+1
		case '"':
			at, valueMayBegin = in.endOfString(at, limit), false
		default:
			end := at
			for end < limit && in.has(end) && strings.IndexByte(scalarBytes, in.unread[end]) >= 0 {
				end++
			}
			if end == at || !valueMayBegin {
				return malformed
			}
			at, valueMayBegin = end, false
		}
		if at < 0 || depth <= 0 {
			return at
		}
	}
	return unfinished
}

func (in *lookahead) endOfString(at, limit int) int {
	for at++; at < limit && in.has(at); at++ {
		switch in.unread[at] {
		case '"':
			return at + 1
		case '\\':
			at++
		case '\n':
			return malformed
		}
	}
	return unfinished
}

// endOfValue is [lookahead.endOfValue] for a text in memory.
func endOfValue(text []byte, at int) int {
	return (&lookahead{unread: text}).endOfValue(at, len(text))
}

// skip returns the first byte of a text from an offset on that is not in a set, or 0, with its offset.
func skip(text []byte, at int, set string) (next byte, offset int) {
	for ; at < len(text); at++ {
		if strings.IndexByte(set, text[at]) < 0 {
			return text[at], at
		}
	}
	return 0, at
}
