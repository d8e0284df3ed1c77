package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"graven/record"
)

// MaxInline is how many bytes a value may have that travels with its transaction.
const MaxInline = 256 << 10

// Content is a value on its way into a transaction: its bytes, or the name of an upload.
type Content struct {
	id     record.ID
	size   uint64
	bytes  []byte
	upload string     // path on the server; empty: there is none
	chunks *record.ID // of an upload, as the server says; the record shows whether it is so
}

// ID is the SHA-256 of the value.
func (c Content) ID() record.ID { return c.id }

// Size is the length of the value in bytes.
func (c Content) Size() uint64 { return c.size }

// Bytes makes a Content of at most [MaxInline] bytes.
func Bytes(b []byte) Content { return Content{id: record.IDOf(b), size: uint64(len(b)), bytes: b} }

// Stage reads a value for a transaction. A long one it sends ahead, and goes on where the line
// was cut. Use the Content in one transaction, or discard it.
func (c *Client) Stage(ctx context.Context, r io.ReaderAt, size int64) (Content, error) {
	if size <= MaxInline {
		b := make([]byte, size)
		if n, err := r.ReadAt(b, 0); int64(n) < size {
			return Content{}, fmt.Errorf("client: reading a value of %d bytes: %w", size, err)
		}
		return Bytes(b), nil
	}
	up := &upload{line: c.line, vault: c.vault, from: r, size: size, sum: sha256.New()}
	for tries := (attempts{patience: c.line.patience}); ; {
		before := up.arrived
		err := up.goOn(ctx)
		if err == nil {
			return Content{id: record.ID(up.sum.Sum(nil)), size: uint64(size), upload: up.path, chunks: up.chunks}, nil
		}
		if up.arrived > before { // what was read may be in a buffer of a line that is cut
			tries.forget()
		}
		if up.err != nil || !tries.again(ctx, err) {
			return Content{}, errors.Join(up.err, err, c.Discard(context.WithoutCancel(ctx), Content{upload: up.path}))
		}
	}
}

// Discard lets the server forget a value that was sent ahead. A transaction that took it keeps
// it.
func (c *Client) Discard(ctx context.Context, v Content) error {
	if v.upload == "" {
		return nil
	}
	a, err := c.line.ask(ctx, "DELETE", v.upload, nil, 0)
	var said *refusal
	if errors.As(err, &said) && said.status == http.StatusNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	return a.Body.Close()
}

// upload sends a value ahead, as tus 1.0 has it.
type upload struct {
	line  line
	vault string
	from  io.ReaderAt
	size  int64

	path    string     // on the server; empty: it has not begun
	arrived int64      // bytes that the server said it has, at most
	chunks  *record.ID // as of Content

	mu   sync.Mutex
	part *part     // that is being sent; an older one may still be asked for more
	at   int64     // where the next read begins
	sent int64     // bytes that were read at least once
	sum  hash.Hash // of them
	err  error     // of reading
}

// goOn sends what the server does not have yet.
func (u *upload) goOn(ctx context.Context) error {
	u.at = 0
	if u.path != "" {
		a, err := u.line.ask(ctx, "HEAD", u.path, nil, 0)
		var said *refusal
		if errors.As(err, &said) && said.status == http.StatusNotFound {
			u.path = "" // the server was started again
		} else if err != nil {
			return err
		} else {
			u.hear(a)
			if u.at, err = strconv.ParseInt(a.Header.Get("Upload-Offset"), 10, 64); err != nil || u.at < 0 || u.at > u.sent {
				return lie(fmt.Errorf("the server reports upload offset %q, but %d bytes were sent", a.Header.Get("Upload-Offset"), u.sent))
			}
			u.arrived = max(u.arrived, u.at)
		}
	}
	if u.path == "" {
		a, err := u.line.ask(ctx, "POST", "/uploads/"+u.vault, nil, 0, "Tus-Resumable", "1.0.0", "Upload-Length", fmt.Sprint(u.size))
		if err != nil {
			return err
		}
		_ = a.Body.Close() // it is empty
		where := a.Header.Get("Location")
		if !strings.HasPrefix(where, "/uploads/") { // the token goes to this server alone
			return lie(fmt.Errorf("the upload location %q is not under /uploads/ on this server", where))
		}
		u.path = where
	}
	if u.at == u.size {
		return nil // and how it was cut was said with that
	}
	body := &part{u}
	u.begin(body)
	defer u.begin(nil)
	a, err := u.line.ask(ctx, "PATCH", u.path, body, u.size-u.at,
		"Tus-Resumable", "1.0.0", "Content-Type", "application/offset+octet-stream", "Upload-Offset", fmt.Sprint(u.at))
	if err != nil {
		return err
	}
	u.hear(a)
	return nil
}

// hear takes what an answer without a body says of the value.
func (u *upload) hear(a *http.Response) {
	_ = a.Body.Close()
	if id, err := record.ParseID(a.Header.Get("Graven-Chunks")); err == nil {
		u.chunks = &id
	}
}

// part is the body of one request.
type part struct{ *upload }

func (u *upload) begin(p *part) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.part = p
}

// Read implements [io.Reader].
func (b *part) Read(p []byte) (int, error) {
	u := b.upload
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.part != b {
		return 0, io.ErrClosedPipe
	}
	if u.at == u.size {
		return 0, io.EOF
	}
	n, err := u.from.ReadAt(p[:min(int64(len(p)), u.size-u.at)], u.at)
	if n == 0 {
		u.err = fmt.Errorf("client: reading a value: %d of %d bytes: %w", u.at, u.size, err)
		return 0, u.err
	}
	if end := u.at + int64(n); end > u.sent {
		u.sum.Write(p[u.sent-u.at : n])
		u.sent = end
	}
	u.at += int64(n)
	return n, nil
}
