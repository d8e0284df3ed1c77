package client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// DialSQL opens an SQL session over a server's HTTP address. The stream speaks PostgreSQL's protocol, from the startup
// message on, without a password. Nothing that it returns is proven. Bytes that are written arrive at most once.
//
// The session ends with ctx or Close, and an open transaction is then rolled back. One goroutine may read while another
// writes.
func DialSQL(ctx context.Context, o Options) (io.ReadWriteCloser, error) {
	l, err := o.dial()
	if err != nil {
		return nil, err
	}
	path := "/sql/" + url.PathEscape(o.Vault) + "/sessions"
	for tries := l.attempts(); ; {
		a, err := l.ask(ctx, http.MethodPost, path, nil, 0)
		if err == nil {
			return &sqlStream{ReadCloser: a.Body, ctx: ctx, line: l, path: path + "/" + url.PathEscape(a.Header.Get("Graven-Session"))}, nil
		}
		if !tries.again(ctx, err) {
			return nil, err
		}
	}
}

type sqlStream struct {
	io.ReadCloser
	ctx  context.Context
	line line
	path string
	sent int64
}

// Write implements [io.Writer]. The server recognises a repeated part by its offset.
func (s *sqlStream) Write(p []byte) (n int, err error) {
	const most = 1 << 20 // the default limit of nginx
	for tries := s.line.attempts(); n < len(p); {
		size := s.line.limit.fit(int64(min(len(p)-n, most)))
		a, err := s.line.ask(s.ctx, http.MethodPost, fmt.Sprint(s.path, "?offset=", s.sent), bytes.NewReader(p[n:][:size]), size)
		switch {
		case err == nil:
			_, _ = io.CopyN(io.Discard, a.Body, 64) // so that the connection is used again
			_ = a.Body.Close()
			n, s.sent = n+int(size), s.sent+size
			tries.forget()
		case isTooLarge(err) && size > minPart:
			s.line.limit.refused(size)
		case !tries.again(s.ctx, err):
			return n, err
		}
	}
	return n, nil
}
