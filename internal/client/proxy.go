package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"path"
	"sync/atomic"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/util/proxy"
	"graven/internal/wire/ledgerpb"
)

// proxyError describes an error response that does not come from Graven's API.
func (l line) proxyError(a *http.Response, code connect.Code) *connect.Error {
	page := proxy.ReadError(a)
	page.Reached = l.reached.Load()
	e := connect.NewError(code, page)
	e.Meta().Set("Retry-After", a.Header.Get("Retry-After"))
	return e
}

// plainCode is the code of a response that names none. It is never "not found", because that would be
// a claim about the vault.
func plainCode(status int) connect.Code {
	if status >= http.StatusBadGateway || status == http.StatusTooManyRequests {
		return connect.CodeUnavailable
	}
	return connect.CodeUnknown
}

// typedCode is plainCode for the typed API, where the Connect protocol assigns more codes.
func typedCode(status int) connect.Code {
	switch status {
	case http.StatusBadRequest:
		return connect.CodeInternal
	case http.StatusUnauthorized:
		return connect.CodeUnauthenticated
	case http.StatusForbidden:
		return connect.CodePermissionDenied
	case http.StatusNotFound:
		return connect.CodeUnimplemented
	}
	return plainCode(status)
}

// hasStatus reports whether err is the response to a plain request, with that HTTP status.
func hasStatus(err error, status int) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.status == status
}

// isTooLarge reports whether a proxy refused a request because of the size of its body.
func isTooLarge(err error) bool {
	e, ok := errors.AsType[*proxy.Error](err)
	return ok && e.Status == http.StatusRequestEntityTooLarge
}

// survivesProxy reports whether a key can be part of a path. nginx decodes a path, merges slashes,
// resolves dot segments and refuses a zero byte. Other proxies also change backslashes and semicolons.
func survivesProxy(key []byte) bool {
	risky := func(r rune) bool { return r <= ' ' || r > '~' || bytes.ContainsRune([]byte(`%?#;\+`), r) }
	return !bytes.ContainsFunc(key, risky) && path.Clean("/"+string(key)) == "/"+string(key)
}

// bodyLimit remembers the smallest request body that a proxy has refused. It is safe for concurrent use.
type bodyLimit struct{ least atomic.Int64 }

func (l *bodyLimit) refused(size int64) {
	for {
		if least := l.least.Load(); least != 0 && least <= size || l.least.CompareAndSwap(least, size) {
			return
		}
	}
}

// allows reports whether a body of that size is worth trying.
func (l *bodyLimit) allows(size int64) bool {
	least := l.least.Load()
	return least == 0 || size < least
}

// fit halves the size of a part until it is worth trying.
func (l *bodyLimit) fit(size int64) int64 {
	for size > minPart && !l.allows(size) {
		size /= 2
	}
	return size
}

// sendCommit sends a transaction. If it is too large for a proxy, the body of the request is uploaded
// in parts first.
func (c *Client) sendCommit(ctx context.Context, q *ledgerpb.CommitRequest) (*connect.Response[ledgerpb.CommitResponse], error) {
	size := int64(proto.Size(q))
	if c.line.limit.allows(size) {
		a, err := c.api.Commit(ctx, connect.NewRequest(q))
		if !isTooLarge(err) {
			return a, err
		}
		c.line.limit.refused(size)
	}
	body, err := proto.Marshal(q)
	if err != nil {
		return nil, err
	}
	a, err := c.commitUploaded(ctx, body)
	if connect.CodeOf(err) == connect.CodeNotFound { // a server that restarted has lost the upload
		a, err = c.commitUploaded(ctx, body)
	}
	return a, err
}

func (c *Client) commitUploaded(ctx context.Context, body []byte) (*connect.Response[ledgerpb.CommitResponse], error) {
	up := &upload{line: c.line, vault: c.vault, from: bytes.NewReader(body), size: int64(len(body)), request: true, sum: sha256.New()}
	if err := c.send(ctx, up); err != nil {
		return nil, err
	}
	empty := connect.NewRequest(&ledgerpb.CommitRequest{})
	empty.Header().Set("Graven-Body", c.vault+"/"+path.Base(up.path))
	a, err := c.api.Commit(ctx, empty)
	_ = c.Discard(context.WithoutCancel(ctx), Content{upload: up.path}) // otherwise it expires
	return a, err
}
