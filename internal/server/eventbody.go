package server

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/events/eventlog"
	"graven/internal/util/iox"
)

// maxEventBody bounds a request in bytes, before and after decompression.
const maxEventBody = 64 << 20

// eventEncodings has the first bytes of a body for each Content-Encoding.
var eventEncodings = map[string]string{"": "", "gzip": "\x1f\x8b", "x-gzip": "\x1f\x8b", "zstd": "\x28\xb5\x2f\xfd"}

// eventMemory charges a request for the most memory that it has at one time. What one step frees pays for the next.
type eventMemory struct {
	body  *body
	spare int // bytes that are charged, and not in use
}

func (m *eventMemory) take(n int) error {
	if n > m.spare {
		if err := m.body.keep(n - m.spare); err != nil {
			return err
		}
	}
	m.spare = max(m.spare-n, 0)
	return nil
}

func (m *eventMemory) free(n int) { m.spare += n }

// readEventBody returns the decoded body, and counts it against the caller's memory. Its first bytes tell the compression.
func readEventBody(r *http.Request, memory *eventMemory, decode func(io.Reader) (io.Reader, error)) ([]byte, error) {
	encoding := strings.ToLower(r.Header.Get("Content-Encoding"))
	magic, known := eventEncodings[encoding]
	if !known {
		return nil, fmt.Errorf("%w: Content-Encoding %.40q; use gzip, zstd or none", errEventFormat, encoding)
	}
	pieces, err := readPieces(r, maxEventBody, "request")
	if err != nil {
		return nil, err
	}
	size := 0
	for _, piece := range pieces {
		size += len(piece)
	}
	if size > 0 && len(pieces[0]) >= len(magic) && string(pieces[0][:len(magic)]) != magic {
		return nil, invalid("the body is not compressed as Content-Encoding says")
	}
	// Both sides of the decoder watch the context, because it can read much without writing, and the reverse.
	ctx := r.Context()
	var decoded [][]byte
	from, err := decode(eventlog.Arrived{Reader: iox.ContextReader(ctx, &pieces)})
	if err == nil {
		decoded, err = readDecoded(iox.ContextReader(ctx, from), size+1, memory)
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	memory.free(size)
	return joinDecoded(decoded, memory)
}

// readDecoded reads into pieces, so that a body that is too long costs no more than the limit.
func readDecoded(from io.Reader, expected int, memory *eventMemory) (pieces [][]byte, err error) {
	for total, next := 0, expected; err == nil; next = min(max(total/4, 4<<10), 1<<20) {
		if err := memory.take(next); err != nil {
			return nil, err
		}
		piece := make([]byte, 0, next)
		for err == nil && len(piece) < next {
			var n int
			n, err = from.Read(piece[len(piece):next])
			piece = piece[:len(piece)+n]
		}
		pieces, total = append(pieces, piece), total+len(piece)
		if total > maxEventBody {
			return nil, &base.LimitError{Field: "request after decompression", Value: uint64(total), Limit: maxEventBody}
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	return pieces, nil
}

func joinDecoded(pieces [][]byte, memory *eventMemory) ([]byte, error) {
	if len(pieces) == 1 {
		return pieces[0], nil
	}
	length, capacity := 0, 0
	for _, piece := range pieces {
		length, capacity = length+len(piece), capacity+cap(piece)
	}
	if err := memory.take(length); err != nil {
		return nil, err
	}
	defer memory.free(capacity)
	return bytes.Join(pieces, nil), nil
}
