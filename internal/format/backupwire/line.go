package backupwire

import (
	"bufio"
	"errors"
	"io"

	"graven/internal/format/notice"
)

// ReadLine decodes a message, which is one line of JSON of at most limit bytes. Errors of the reader
// are returned as they are. malformed makes the error for anything else.
func ReadLine(in *bufio.Reader, limit int, into any, malformed func(format string, args ...any) error) error {
	var line []byte
	for {
		part, err := in.ReadSlice('\n')
		switch line = append(line, part...); {
		case len(line) > limit:
			return malformed("a line is longer than %d bytes", limit)
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case errors.Is(err, io.EOF):
			return malformed("it ends too early")
		case err != nil:
			return err
		}
		if err := notice.Unmarshal(line, into); err != nil {
			return malformed("%v", err)
		}
		return nil
	}
}
