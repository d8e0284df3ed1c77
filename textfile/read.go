package textfile

import (
	"bytes"
	"errors"
	"io"
)

// blankAllowance is how many bytes of trailing blank lines may follow a text that fills its limit.
const blankAllowance = 4 << 10

// Read returns the text of r as UTF-8 in which every line ends with one line feed. It drops trailing
// blank lines, so a blank file gives no bytes. All other lines keep their numbers. Text of more than
// limit bytes is refused with a [*LimitError], without reading the rest of r.
func Read(r io.Reader, limit int) ([]byte, error) {
	var text []byte
	end := 0 // of the last line that is not blank
	lines := NewScanner(r, limit)
	for lines.Scan() {
		text = append(append(text, lines.Bytes()...), '\n')
		if len(bytes.Trim(lines.Bytes(), " \t\r")) > 0 {
			end = len(text)
		}
		if end > limit || len(text)-blankAllowance > limit {
			return nil, &LimitError{Limit: limit}
		}
	}
	if long := (*LimitError)(nil); errors.As(lines.Err(), &long) {
		return nil, &LimitError{Limit: limit}
	} else if lines.Err() != nil {
		return nil, lines.Err()
	}
	return text[:end], nil
}
