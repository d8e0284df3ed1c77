package relp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"

	"graven/internal/format/record/events"
)

// frame is "NUMBER COMMAND LENGTH[ DATA]" and a line feed.
type frame struct {
	number  int
	command string
	data    []byte
}

var errFrame = errors.New("malformed RELP frame")

// readWord returns the bytes before the next blank or line feed, and which of the two that is.
func readWord(r *bufio.Reader) (word string, end byte, err error) {
	var text [33]byte
	for n := range text {
		c, err := r.ReadByte()
		if err != nil || c == ' ' || c == '\n' {
			return string(text[:n]), c, err
		}
		text[n] = c
	}
	return "", 0, errFrame
}

// readFrame keeps the data only of a message, and only if it has buffers.
func readFrame(r *bufio.Reader, b *buffers) (f frame, err error) {
	var words [3]string
	var end byte
	for i := range words {
		if words[i], end, err = readWord(r); err != nil {
			return f, err
		}
		if end == '\n' && i < 2 {
			return f, errFrame
		}
	}
	number, badNumber := strconv.ParseUint(words[0], 10, 30)
	length, badLength := strconv.ParseUint(words[2], 10, 30)
	if badNumber != nil || badLength != nil || end == '\n' && length > 0 {
		return f, errFrame
	}
	if length > events.MaxEvent {
		return f, fmt.Errorf("%w: a message has %d bytes, and the limit is %d", errFrame, length, events.MaxEvent)
	}
	f.number, f.command = int(number), words[1]
	if end == '\n' {
		return f, nil
	}
	if f.command == "syslog" && b != nil {
		f.data, err = readData(r, int(length), b)
	} else {
		_, err = r.Discard(int(length))
	}
	if err == nil {
		end, err = r.ReadByte()
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), err == nil && end != '\n':
		return f, errFrame
	default:
		return f, err
	}
}

// readData takes memory in proportion to what has come, whatever length was declared.
func readData(r io.Reader, length int, b *buffers) (data []byte, err error) {
	for len(data) < length {
		have := len(data)
		next := min(length-have, max(have, 16<<10))
		if data, err = b.grow(data, next); err != nil {
			return nil, err
		}
		data = data[:have+next]
		if _, err := io.ReadFull(r, data[have:]); err != nil {
			return nil, err
		}
	}
	return data, nil
}

func appendResponse(dst []byte, number int, text string) []byte {
	if text == "" {
		return fmt.Appendf(dst, "%d rsp 0\n", number)
	}
	return fmt.Appendf(dst, "%d rsp %d %s\n", number, len(text), text)
}
