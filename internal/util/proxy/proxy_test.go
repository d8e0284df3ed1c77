package proxy_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"graven/internal/util/proxy"
)

func TestRelative(t *testing.T) {
	paths := []string{"/", "/a", "/a/", "/uploads/main", "/uploads/main/ID", "/t/acme/uploads/main", "/t/acme/console/", "/a/b:c", "/ab/c%2Fd"}
	for _, prefix := range []string{"", "/ledger", "/x/y"} {
		for _, from := range paths {
			for _, target := range paths {
				base, _ := url.Parse("https://host" + prefix + from)
				got, err := base.Parse(proxy.Relative(from, target))
				if want := "https://host" + prefix + target; err != nil || got.String() != want {
					t.Errorf("from %s: %q leads to %v (%v), expected %s", base, proxy.Relative(from, target), got, err, want)
				}
			}
		}
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return copy(p, "x\x1b"), nil }

func TestReadError(t *testing.T) {
	for _, c := range []struct {
		status int
		kind   string
		body   io.Reader
		want   string
	}{
		{413, "text/html", endless{}, "HTTP 413 Request Entity Too Large from nginx; the request body is too large"},
		{502, "text/html", endless{}, "could not reach the Graven server"},
		{504, "text/html", endless{}, "proxy_read_timeout"},
		{301, "text/html", endless{}, "redirects are not followed"},
		{503, "text/plain; charset=utf-8", strings.NewReader("this tenant is unavailable\nmore"), ": this tenant is unavailable"},
		{418, "text/plain", endless{}, "x x ..."},
	} {
		a := &http.Response{StatusCode: c.status, Header: http.Header{"Content-Type": {c.kind}, "Server": {"nginx"}}, Body: io.NopCloser(c.body)}
		if got := proxy.ReadError(a).Error(); !strings.Contains(got, c.want) || len(got) > 600 || strings.ContainsAny(got, "\x1b\n") {
			t.Errorf("status %d: %q, expected %q", c.status, got, c.want)
		}
	}
}
