package client

import (
	"context"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/util/proxy"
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

	subject   string // see [Content.About]
	stagedFor string // the class that [Client.StageFor] was given

	source   io.ReaderAt          // of an upload
	key      *encryption.ValueKey // with which the server says it encrypted the upload, or nil
	storedID record.ID            // of the ciphertext under key

	provisional bool // the commit keeps key only if a binding demands encryption
}

// ID is the SHA-256 of the value. In an encrypted class, the ledger has that of its ciphertext instead.
func (c Content) ID() record.ID { return c.id }

// Size is the length of the value in bytes.
func (c Content) Size() uint64 { return c.size }

// Bytes makes a Content of at most [MaxInline] bytes.
func Bytes(b []byte) Content { return Content{id: record.IDOf(b), size: uint64(len(b)), bytes: b} }

// Stage reads a value for a transaction. A long one it sends ahead, in parts that a proxy accepts,
// and goes on where the line was cut. Use the Content in one transaction, or discard it.
func (c *Client) Stage(ctx context.Context, r io.ReaderAt, size int64) (Content, error) {
	return c.StageFor(ctx, r, size, "")
}

// send runs an upload to its end, or discards it.
func (c *Client) send(ctx context.Context, up *upload) error {
	up.partSize = firstPart
	for tries := c.line.attempts(); ; {
		before := up.arrived
		err := up.goOn(ctx)
		if err == nil {
			return nil
		}
		if up.arrived > before { // what was read may be in a buffer of a line that is cut
			tries.forget()
		}
		if up.err != nil || !tries.again(ctx, err) {
			return errors.Join(up.err, err, c.Discard(context.WithoutCancel(ctx), Content{upload: up.path}))
		}
	}
}

// Discard lets the server forget a value that was sent ahead. A transaction that took it keeps
// it.
func (c *Client) Discard(ctx context.Context, v Content) error {
	if v.upload == "" {
		return nil
	}
	a, err := c.line.ask(ctx, "DELETE", v.upload, nil, 0, "Tus-Resumable", tusVersion)
	if hasStatus(err, http.StatusNotFound) {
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
	class string // empty: the vault's default
	from  io.ReaderAt
	size  int64
	// request is set if the bytes are the body of a request, not a value.
	request bool

	partSize int64                // how many bytes the next request should carry
	path     string               // on the server; empty: it has not begun
	arrived  int64                // bytes that the server said it has, at most
	chunks   *record.ID           // as of Content
	key      *encryption.ValueKey // as of Content

	provisional bool // as of Content

	mu   sync.Mutex
	part *part     // that is being sent; an older one may still be asked for more
	at   int64     // where the next read begins
	end  int64     // where the part ends
	sent int64     // bytes that were read at least once
	sum  hash.Hash // of them
	err  error     // of reading
}

const (
	tusVersion = "1.0.0"
	// The first part of an upload passes a default nginx. Each part that arrives doubles the size of the
	// next, and each failure halves it. The maximum limits what is lost in a proxy that buffers requests.
	minPart, firstPart, maxPart = 4 << 10, proxy.MaxBody, 64 << 20
)

// goOn sends what the server does not have yet.
func (u *upload) goOn(ctx context.Context) error {
	at, err := u.resume(ctx)
	for err == nil && at < u.size {
		u.partSize = u.line.limit.fit(u.partSize)
		end := min(at+u.partSize, u.size)
		switch err = u.patch(ctx, at, end); {
		case err == nil:
			at, u.arrived, u.partSize = end, max(u.arrived, end), min(2*u.partSize, maxPart)
		case isTooLarge(err) && end-at > minPart:
			u.line.limit.refused(end - at)
			at, err = u.resume(ctx) // a proxy that does not buffer may have passed on some of it
		case hasStatus(err, http.StatusNotFound) && at > 0:
			return fmt.Errorf("client: the server lost the upload after %d bytes: %v", at, err) // not a refusal: start again
		default:
			u.partSize = max(u.partSize/2, min(u.partSize, MaxInline))
		}
	}
	return err
}

// resume returns how many bytes the server has. It creates the upload if the server has none.
func (u *upload) resume(ctx context.Context) (at int64, err error) {
	if u.path == "" {
		return 0, u.create(ctx)
	}
	a, err := u.line.ask(ctx, "HEAD", u.path, nil, 0, "Tus-Resumable", tusVersion)
	if hasStatus(err, http.StatusNotFound) {
		u.path = "" // the server was started again
		return 0, u.create(ctx)
	} else if err != nil {
		return 0, err
	}
	u.hear(a)
	if at, err = strconv.ParseInt(a.Header.Get("Upload-Offset"), 10, 64); err != nil || at < 0 || at > u.sent {
		return 0, lie(fmt.Errorf("the server reports upload offset %q, but %d bytes were sent", a.Header.Get("Upload-Offset"), u.sent))
	}
	u.arrived = max(u.arrived, at)
	return at, nil
}

func (u *upload) create(ctx context.Context) error {
	headers := []string{"Tus-Resumable", tusVersion, "Upload-Length", fmt.Sprint(u.size)}
	if u.request {
		headers = append(headers, "Graven-Upload", "request")
	}
	if u.class != "" {
		headers = append(headers, "Graven-Class", u.class)
	}
	a, err := u.line.ask(ctx, "POST", "/uploads/"+u.vault, nil, 0, headers...)
	if err != nil {
		return err
	}
	_ = a.Body.Close() // it is empty
	// Only the id is taken from the location. A proxy or the tenant gateway may have changed the rest,
	// and the token goes to this server alone.
	where := a.Header.Get("Location")
	base, _ := url.Parse(u.line.url + "/uploads/" + u.vault) // the request was made from it
	to, err := base.Parse(where)
	if err != nil || to.Host != base.Host || !strings.HasSuffix(path.Dir(to.Path), "/uploads/"+u.vault) {
		return lie(fmt.Errorf("the upload location %q is not under /uploads/ on this server", where))
	}
	u.path = "/uploads/" + u.vault + "/" + url.PathEscape(path.Base(to.Path))
	return nil
}

// patch sends the bytes [at, end).
func (u *upload) patch(ctx context.Context, at, end int64) error {
	body := &part{u}
	u.begin(body, at, end)
	defer u.begin(nil, 0, 0)
	a, err := u.line.ask(ctx, "PATCH", u.path, body, end-at,
		"Tus-Resumable", tusVersion, "Content-Type", "application/offset+octet-stream", "Upload-Offset", fmt.Sprint(at))
	if err != nil {
		return err
	}
	u.hear(a)
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.at < end {
		return lie(fmt.Errorf("the server acknowledged %d bytes of an upload, but %d were sent", end, u.at))
	}
	return nil
}

// hear takes what an answer without a body says of the value.
func (u *upload) hear(a *http.Response) {
	_ = a.Body.Close()
	if id, err := record.ParseID(a.Header.Get("Graven-Chunks")); err == nil {
		u.chunks = &id
	}
	if key, err := encryption.ParseValueKey(a.Header.Get(valueKeyHeader)); err == nil {
		u.key, u.provisional = &key, false
	} else if key, err := encryption.ParseValueKey(a.Header.Get("Graven-Provisional-Key")); err == nil {
		u.key, u.provisional = &key, true
	}
}

// part is the body of one request.
type part struct{ *upload }

func (u *upload) begin(p *part, at, end int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.part, u.at, u.end = p, at, end
}

// Read implements [io.Reader].
func (b *part) Read(p []byte) (int, error) {
	u := b.upload
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.part != b {
		return 0, io.ErrClosedPipe
	}
	if u.at == u.end {
		return 0, io.EOF
	}
	n, err := u.from.ReadAt(p[:min(int64(len(p)), u.end-u.at)], u.at)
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
