package tenants_test

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/server/tenants"
)

func TestTrailersAndTenantHeader(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	worker := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Graven-Got", r.Trailer.Get("Content-Digest"))
	}))
	noError(t, worker.Listener.Close())
	worker.Listener, err = net.Listen("unix", filepath.Join(folder, "acme"))
	noError(t, err)
	worker.Start()
	defer worker.Close()
	gateway := httptest.NewServer(&tenants.Gateway{
		Sockets: folder, Share: 4, Logger: slog.New(slog.DiscardHandler), Refuse: http.NotFound,
		Credential: func(*http.Request) (string, error) { return "", nil },
	})
	defer gateway.Close()
	for header, want := range map[string]string{
		"Trailer: Content-Digest": "200 sum", "Graven-Tenant: acme": "200 sum", "Graven-Tenant: other": "400 ",
	} {
		conn, err := net.Dial("tcp", gateway.Listener.Addr().String())
		noError(t, err)
		defer conn.Close()
		_, err = fmt.Fprintf(conn, "PUT /t/acme/values/main/k HTTP/1.1\r\nHost: localhost\r\n%s\r\nTransfer-Encoding: chunked\r\n\r\n"+
			"1\r\nq\r\n0\r\nContent-Digest: sum\r\n\r\n", header)
		noError(t, err)
		answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
		noError(t, err)
		if got := fmt.Sprint(answer.StatusCode, " ", answer.Header.Get("Graven-Got")); got != want {
			t.Errorf("%s: got %q, expected %q", header, got, want)
		}
	}
}
