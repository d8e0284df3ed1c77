package archive

import (
	"context"
	"errors"
	"fmt"
	"io"

	"graven/internal/engine/base"
)

// byteRange is a part of an object.
type byteRange struct {
	Object
	offset, length int64
}

// maxStalls is how many bodies in a row may break before their first byte.
const maxStalls = 3

// joined reads ranges one after another. If a body breaks, it asks for the rest of the range. Requests that fail are
// the bucket's to retry.
type joined struct {
	ctx    context.Context
	dir    folder
	left   []byteRange
	body   io.ReadCloser
	stalls int
}

func (j *joined) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		switch {
		case len(j.left) == 0:
			return 0, io.EOF
		case j.left[0].length <= 0:
			j.left = j.left[1:]
		default:
			n, err = j.read(&j.left[0], p)
		}
	}
	return n, err
}

func (j *joined) read(r *byteRange, p []byte) (int, error) {
	if j.body == nil {
		body, _, err := j.dir.objects.Get(j.ctx, j.dir.full(r.Object), r.offset, r.length)
		if errors.Is(err, ErrNoObject) {
			return 0, fmt.Errorf("%w: %s was deleted during the restore", base.ErrDamaged, r.Key)
		}
		if err != nil {
			return 0, err
		}
		j.body = body
	}
	n, err := j.body.Read(p[:min(int64(len(p)), r.length)])
	if r.offset, r.length = r.offset+int64(n), r.length-int64(n); n > 0 {
		j.stalls = 0
	}
	switch {
	case r.length == 0:
		return n, j.Close()
	case errors.Is(err, ErrUnavailable):
		if j.stalls++; j.stalls <= maxStalls {
			return n, j.Close()
		}
	case errors.Is(err, io.EOF):
		err = fmt.Errorf("%w: %s ends at offset %d", base.ErrDamaged, r.Key, r.offset)
	}
	return n, err
}

// Close ends the request that is under way.
func (j *joined) Close() error {
	if j.body != nil {
		_ = j.body.Close() // it was only read
		j.body = nil
	}
	return nil
}
