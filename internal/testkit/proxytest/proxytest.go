// Package proxytest imitates nginx with its default settings, for tests.
//
// It behaves like `location PREFIX/ { proxy_pass UPSTREAM/; }`. It decodes and normalizes the path,
// reads the whole request body first and refuses a large one, speaks HTTP/1.0 to the upstream with
// the upstream's address as Host, and adds no forwarding headers. It buffers a response unless that
// has "X-Accel-Buffering: no", gives up on a silent upstream, and writes its own errors in HTML.
//
//	front := httptest.NewServer(&proxytest.Nginx{Upstream: back.Listener.Addr().String(), Prefix: "/ledger"})
package proxytest

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"graven/internal/util/proxy"
)

// Nginx is an [http.Handler]. Set its fields before the first request.
type Nginx struct {
	Upstream    string        // HOST:PORT
	Prefix      string        // such as "/ledger"; empty for the root
	MaxBody     int64         // client_max_body_size; 0 means 1 MiB
	ReadTimeout time.Duration // proxy_read_timeout; 0 means 60 seconds

	Refused  atomic.Int64 // counts requests that were too large
	TimedOut atomic.Int64 // counts requests whose upstream fell silent
}

// ServeHTTP implements [http.Handler].
func (n *Nginx) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Server", "nginx")
	clean := path.Clean(r.URL.Path)
	if strings.HasSuffix(r.URL.Path, "/") && clean != "/" {
		clean += "/"
	}
	rest, ok := strings.CutPrefix(clean, n.Prefix+"/")
	switch {
	case strings.Contains(r.URL.Path, "\x00"):
		page(w, http.StatusBadRequest)
		return
	case !ok:
		page(w, http.StatusNotFound)
		return
	}
	limit := cmp.Or(n.MaxBody, proxy.MaxBody)
	body, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if err != nil {
		page(w, http.StatusBadRequest)
		return
	}
	if int64(len(body)) > limit {
		n.Refused.Add(1)
		_, _ = io.Copy(io.Discard, r.Body) // nginx also reads on, so that the client sees the response
		page(w, http.StatusRequestEntityTooLarge)
		return
	}
	n.forward(w, r, (&url.URL{Path: "/" + rest, RawQuery: r.URL.RawQuery}).RequestURI(), body)
}

func (n *Nginx) forward(w http.ResponseWriter, r *http.Request, uri string, body []byte) {
	conn, err := new(net.Dialer).DialContext(r.Context(), "tcp", n.Upstream)
	if err != nil {
		page(w, http.StatusBadGateway)
		return
	}
	defer conn.Close()
	defer context.AfterFunc(r.Context(), func() { _ = conn.Close() })()
	out := bufio.NewWriter(conn)
	fmt.Fprintf(out, "%s %s HTTP/1.0\r\nHost: %s\r\nConnection: close\r\nContent-Length: %d\r\n", r.Method, uri, n.Upstream, len(body))
	_ = r.Header.WriteSubset(out, map[string]bool{"Connection": true, "Content-Length": true, "Expect": true, "Te": true})
	_, _ = out.WriteString("\r\n")
	_, _ = out.Write(body)
	_ = out.Flush() // a failed write shows when the response is read
	a, err := http.ReadResponse(bufio.NewReader(timed{conn, n}), r)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		page(w, http.StatusGatewayTimeout)
		return
	} else if err != nil {
		page(w, http.StatusBadGateway)
		return
	}
	var to io.Writer = w
	if a.Header.Get("X-Accel-Buffering") == "no" {
		to = flusher{w}
	}
	a.Header.Del("X-Accel-Buffering")
	maps.Copy(w.Header(), a.Header)
	w.WriteHeader(a.StatusCode)
	if _, err := io.Copy(to, a.Body); err != nil {
		panic(http.ErrAbortHandler)
	}
}

// timed applies the read timeout to each read from the upstream.
type timed struct {
	conn  net.Conn
	nginx *Nginx
}

func (t timed) Read(p []byte) (int, error) {
	_ = t.conn.SetReadDeadline(time.Now().Add(cmp.Or(t.nginx.ReadTimeout, time.Minute)))
	n, err := t.conn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.nginx.TimedOut.Add(1)
	}
	return n, err
}

type flusher struct{ w http.ResponseWriter }

func (f flusher) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	return n, errors.Join(err, http.NewResponseController(f.w).Flush())
}

func page(w http.ResponseWriter, status int) {
	w.Header().Set("Content-Type", "text/html")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<html><body><h1>%d %s</h1></body></html>\r\n", status, http.StatusText(status))
}
