package tenants_test

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/internal/console"
	"graven/internal/server/tenants"
	"graven/internal/testkit/proxytest"
)

// echoGateway returns a gateway with the tenant acme. Its worker sends the query parameter "raw" as
// its response, or else the request's header.
func echoGateway(t *testing.T) *tenants.Gateway {
	t.Helper()
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	l, err := net.Listen("unix", filepath.Join(folder, "acme"))
	noError(t, err)
	over := make(chan struct{})
	t.Cleanup(func() { _ = l.Close(); <-over })
	go func() {
		defer close(over)
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			if r, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
				_, _ = io.Copy(io.Discard, r.Body)
				raw := r.URL.Query().Get("raw")
				if raw == "" {
					raw = fmt.Sprint("HTTP/1.1 418 Worker\r\nConnection: close\r\n\r\n", r.Header)
				}
				_, _ = io.WriteString(c, raw)
			}
			_ = c.Close()
		}
	}()
	return &tenants.Gateway{
		Sockets: folder, Share: 4, Logger: slog.New(slog.DiscardHandler), Refuse: http.NotFound,
		Credential: func(*http.Request) (string, error) { return "", nil },
	}
}

// fetch sends a request without following redirects. It also returns the body and the interim responses.
func fetch(t *testing.T, target, body string, headers ...string) (a *http.Response, text, interim string) {
	t.Helper()
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{Got1xxResponse: func(status int, h textproto.MIMEHeader) error {
		interim += fmt.Sprint(status, h)
		return nil
	}})
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, target, strings.NewReader(body))
	noError(t, err)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	a, err = http.DefaultTransport.RoundTrip(r)
	noError(t, err)
	defer a.Body.Close()
	all, err := io.ReadAll(a.Body)
	noError(t, err)
	return a, string(all), interim
}

func TestWorkerResponsesAreOnlyData(t *testing.T) {
	gateway := httptest.NewServer(echoGateway(t))
	defer gateway.Close()
	target := func(head, body string) string {
		return gateway.URL + "/t/acme/uploads/main?raw=" + url.QueryEscape(strings.ReplaceAll(head+"\nConnection: close\n\n"+body, "\n", "\r\n"))
	}
	const ok = "HTTP/1.1 200 OK\n"

	t.Run("types", func(t *testing.T) {
		const download = "application/octet-stream"
		browsers := [][]string{{"User-Agent", "Mozilla/5.0"}, {"Sec-Fetch-Dest", "serviceworker"}, {"Sec-Fetch-Dest", "document", "Authorization", "Bearer x"}}
		programs := [][]string{nil, {"User-Agent", "Mozilla/5.0", "Authorization", "Bearer x"}, {"User-Agent", "Mozilla/5.0", "Sec-Fetch-Dest", "empty"}}
		for sent, loaded := range map[string]string{
			"text/html": download, "TEXT/JavaScript": download, "image/svg+xml": download, "text/css": download, "application/wasm": download,
			"text/plain, text/html": download, "text/plain\nContent-Type: text/html": download, "multipart/x-mixed-replace; boundary=x": download,
			"text/plain; charset=utf-8": "text/plain; charset=utf-8", "application/json": "application/json",
		} {
			for i, headers := range slices.Concat(browsers, programs) {
				want := loaded
				if i >= len(browsers) {
					want = sent
				}
				a, _, _ := fetch(t, target(ok+"Content-Security-Policy: script-src *\nContent-Type: "+sent, "x"), "", headers...)
				if got := strings.Join(a.Header["Content-Type"], "\nContent-Type: "); got != want {
					t.Errorf("%q with %q arrived as %q, expected %q", sent, headers, got, want)
				}
				policy := a.Header["Content-Security-Policy"]
				if len(policy) != 1 || !strings.HasPrefix(policy[0], "sandbox;") || a.Header.Get("X-Content-Type-Options") != "nosniff" {
					t.Errorf("%q with %q is not sandboxed: %v", sent, headers, a.Header)
				}
				if loaded != sent && !strings.Contains(a.Header.Get("Vary"), "Sec-Fetch-Dest") {
					t.Errorf("%q: a cache could give one client's type to another: %v", sent, a.Header)
				}
			}
		}
		if a, _, _ := fetch(t, target(ok+"Etag: x", "<html>"), ""); a.Header.Get("Content-Type") != download {
			t.Errorf("a body without a type arrived as %q", a.Header.Get("Content-Type"))
		}
	})

	t.Run("headers", func(t *testing.T) {
		unwanted := ""
		for _, name := range []string{"Set-Cookie", "Clear-Site-Data", "Service-Worker-Allowed", "Refresh", "Link", "Alt-Svc", "X-Accel-Redirect", "Access-Control-Allow-Credentials"} {
			unwanted += name + ": unwanted\n"
		}
		head := ok + unwanted + "WWW-Authenticate: Bearer, Basic realm=unwanted\nGraven-Seq: 7\nTrailer: Set-Cookie\nTransfer-Encoding: chunked"
		for _, body := range []string{"", strings.Repeat("x", 20<<10)} { // long requests use another transport
			for _, hints := range []string{"", "HTTP/1.1 103 Early Hints\n" + unwanted + "\n", "HTTP/1.1 100 Continue\n" + unwanted + "\n"} {
				a, _, interim := fetch(t, target(hints+head, "1\nx\n0\n"+unwanted+"Grpc-Status: 0\n\n"), body)
				if all := fmt.Sprint(interim, a.Header, a.Trailer); strings.Contains(all, "unwanted") {
					t.Errorf("the client received %s", all)
				}
				if hints == "" && (a.Header.Get("Graven-Seq") != "7" || a.Trailer.Get("Grpc-Status") != "0") {
					t.Errorf("headers of the API were dropped: %v %v", a.Header, a.Trailer)
				}
			}
		}
		if _, heard, _ := fetch(t, gateway.URL+"/t/acme/status", "", "Cookie", "session=secret"); strings.Contains(heard, "secret") {
			t.Errorf("the worker received a cookie: %s", heard)
		}
	})

	t.Run("locations", func(t *testing.T) {
		for at, want := range map[string]string{
			"main/ID": "/t/acme/uploads/main/ID", "/uploads/main/ID": "/t/acme/uploads/main/ID",
			"/../beta/x": "/t/acme/beta/x", "../../../t/beta/x": "/t/acme/t/beta/x",
			"/%2e%2e/beta/x": "", `/..\beta/x`: "", "//other.example/x": "", "https://other.example/x": "", "javascript:x": "",
		} {
			a, _, _ := fetch(t, target("HTTP/1.1 201 Created\nLocation: "+at, ""), "")
			got, err := a.Location()
			if want == "" && (err == nil || a.StatusCode != http.StatusBadGateway) || want != "" && (err != nil || got.String() != gateway.URL+want) {
				t.Errorf("%q: status %d and location %v, expected %q", at, a.StatusCode, got, want)
			}
		}
		for _, status := range []string{"101 Switching Protocols", "302 Found", "307 Temporary Redirect"} {
			if a, _, _ := fetch(t, target("HTTP/1.1 "+status+"\nLocation: /status", ""), ""); a.StatusCode != http.StatusBadGateway {
				t.Errorf("%s arrived as %s", status, a.Status)
			}
		}
	})
}

func TestGatewayServesTheConsole(t *testing.T) {
	on, off := echoGateway(t), echoGateway(t)
	on.Console = console.ForTenants(nil)
	gateway, without := httptest.NewServer(on), httptest.NewServer(off)
	defer gateway.Close()
	defer without.Close()
	front := httptest.NewServer(&proxytest.Nginx{Upstream: gateway.Listener.Addr().String(), Prefix: "/ledger"})
	defer front.Close()
	for _, base := range []string{gateway.URL, front.URL + "/ledger"} {
		for _, path := range []string{"", "/", "/console"} {
			a, _, _ := fetch(t, base+"/t/acme"+path, "")
			if to, err := a.Location(); err != nil || to.String() != base+"/t/acme/console/" {
				t.Errorf("%s/t/acme%s leads to %v, %v", base, path, to, err)
			}
		}
		for path, want := range map[string]string{
			"/t/acme/console/":                    `data-tenant="acme"`,
			"/t/acme/%63onsole/login":             `autocomplete="one-time-code"`,
			"/t/acme/console/assets/lib/scope.js": "export const storage",
			"/t/acme/console/nothing":             "starts at /t/acme/console/",
			"/t/beta/console/":                    "there is no tenant beta",
		} {
			if _, text, _ := fetch(t, base+path, ""); !strings.Contains(text, want) {
				t.Errorf("%s%s: expected %s in %s", base, path, want, text)
			}
		}
	}
	if _, text, _ := fetch(t, gateway.URL+"/console/", "", tenants.TenantHeader, "acme"); !strings.Contains(text, `data-tenant="acme"`) {
		t.Errorf("a tenant that a header names has no console: %s", text)
	}
	for _, path := range []string{"/console", "/console/", "/console/assets/login.js"} {
		if a, text, _ := fetch(t, without.URL+"/t/acme"+path, ""); a.StatusCode != http.StatusNotFound {
			t.Errorf("%s with the console switched off: %s, %s", path, a.Status, text)
		}
	}
}
