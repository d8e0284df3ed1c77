package relay

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"

	"golang.org/x/sync/semaphore"

	"graven/internal/copy/archive"
)

// Dial makes a connection to a [Server].
type Dial func(ctx context.Context) (io.ReadWriteCloser, error)

// maxCalls is how many connections one client has. Further requests wait.
const maxCalls = 16

type client struct {
	dial  Dial
	slots *semaphore.Weighted
}

func newClient(dial Dial) client { return client{dial, semaphore.NewWeighted(maxCalls)} }

// call is a request that is under way. It writes the request's body, and reads that of the answer.
type call struct {
	answer // the newest line

	ctx    context.Context
	in     *bufio.Reader
	out    io.Writer
	hungUp bool // the server takes no more bytes, and its answer says why
	end    func()
}

// start sends a request, and reads the first line of the answer. body may be nil.
func (c client) start(ctx context.Context, r request, body io.Reader) (*call, error) {
	if err := c.slots.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	conn, err := c.dial(ctx)
	if err != nil {
		c.slots.Release(1)
		return nil, broken(ctx, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	x := &call{ctx: ctx, in: bufio.NewReaderSize(conn, maxLine), out: conn, end: sync.OnceFunc(func() {
		stop()
		_ = conn.Close()
		c.slots.Release(1)
	})}
	if err = x.ask(r, body); err == nil || x.hungUp {
		err = x.next()
	}
	if err != nil {
		x.end()
		return nil, err
	}
	return x, nil
}

// broken does not wrap its cause, because the end of a connection must not be taken for that of an object.
func broken(ctx context.Context, err error) error {
	return cmp.Or(ctx.Err(), fmt.Errorf("%w: the connection to the supervisor failed: %s", archive.ErrUnavailable, err.Error()))
}

func (x *call) ask(r request, body io.Reader) error {
	if err := send(x, r); err != nil {
		return err
	}
	if body != nil {
		// The body may report a wrong hash with its last bytes, or after them.
		if n, err := io.Copy(x, io.LimitReader(body, r.Size)); err != nil || n < r.Size {
			return cmp.Or(err, io.ErrUnexpectedEOF)
		}
		if _, err := io.CopyN(io.Discard, body, 1); !errors.Is(err, io.EOF) {
			return cmp.Or(err, errors.New("the upload is longer than its declared size"))
		}
	}
	_, err := x.Write([]byte{'\n'})
	return err
}

func (x *call) Write(p []byte) (int, error) {
	n, err := x.out.Write(p)
	x.hungUp = err != nil
	return n, err
}

// next reads a line, unless the last one has come. It returns the request's error.
func (x *call) next() error {
	if !x.Last {
		x.answer = answer{}
		if err := receive(x.in, &x.answer); err != nil {
			return broken(x.ctx, err)
		}
	}
	if x.Error != nil {
		return x.Error
	}
	return nil
}

func (x *call) Read(p []byte) (int, error) {
	for x.Bytes <= 0 {
		if err := x.next(); err != nil || x.Last {
			return 0, cmp.Or(err, io.EOF)
		}
	}
	n, err := x.in.Read(p[:min(len(p), x.Bytes)])
	if x.Bytes -= n; err != nil {
		return n, broken(x.ctx, err)
	}
	return n, nil
}

func (x *call) Close() error {
	x.end()
	return nil
}

// do makes a request whose answer is one line.
func (c client) do(ctx context.Context, r request, body io.Reader) (answer, error) {
	x, err := c.start(ctx, r, body)
	if err != nil {
		return answer{}, err
	}
	return x.answer, x.Close()
}

func (c client) list(ctx context.Context, op operation, prefix string) iter.Seq2[archive.Listed, error] {
	return func(yield func(archive.Listed, error) bool) {
		x, err := c.start(ctx, request{Op: op, Object: archive.Object{Key: prefix}}, nil)
		if err == nil {
			defer x.end()
		}
		for err == nil && !x.Last && yield(x.Listed, nil) {
			err = x.next()
		}
		if err != nil {
			yield(archive.Listed{}, err)
		}
	}
}

func (c client) names(ctx context.Context, op operation, prefix string) (names []string, _ error) {
	for l, err := range c.list(ctx, op, prefix) {
		if err != nil {
			return nil, err
		}
		names = append(names, l.Key)
	}
	return names, nil
}
