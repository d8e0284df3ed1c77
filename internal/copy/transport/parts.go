package transport

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// minPart is the smallest part of a delta that is worth a request, in bytes.
const minPart = 4 << 10

// retryInParts is the interruption of a delta that was too large for a proxy. The next attempt sends it
// in parts, so it should start at once.
type retryInParts struct{ error }

func (e *retryInParts) Unwrap() error { return e.error }

func isTooLarge(err error) bool {
	e, ok := errors.AsType[*refused](err)
	return ok && e.status == http.StatusRequestEntityTooLarge
}

// sendParts sends a delta in several requests like q, and leaves the server's report in answer. It halves
// the size of the parts while a proxy refuses them.
func (r *Remote) sendParts(ctx context.Context, q request, delta *bufio.Reader, answer *bytes.Buffer) error {
	route, id := q.path, rand.Text()
	var pending []byte // read from delta, but not yet accepted
	for offset := 0; ; {
		size := int(r.partSize.Load())
		more, err := io.ReadAll(io.LimitReader(delta, int64(size-len(pending))))
		if err != nil {
			return broken(err)
		}
		pending = append(pending, more...)
		part := pending[:min(len(pending), size)]
		q.path, q.body = fmt.Sprintf("%s&transfer=%s&offset=%d", route, id, offset), bytes.NewReader(part)
		_, err = delta.Peek(1)
		last := err != nil && len(part) == len(pending)
		if last {
			q.path += "&last=true"
		}
		switch _, err := r.ask(ctx, q); {
		case isTooLarge(err) && size > minPart:
			r.partSize.CompareAndSwap(int64(size), int64(size/2))
		case err != nil || last || answer.Len() > 0: // the mirror may need less than the whole delta
			return err
		default:
			offset, pending = offset+len(part), pending[len(part):]
		}
	}
}
