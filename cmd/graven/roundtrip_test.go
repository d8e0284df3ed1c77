package main

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

func TestWrongScheme(t *testing.T) {
	t.Parallel()
	plain, secure := httptest.NewServer(http.NotFoundHandler()), httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	t.Cleanup(plain.Close)
	t.Cleanup(secure.Close)
	for url, want := range map[string]string{
		"https://" + plain.Listener.Addr().String(): "or use http://",
		"http://" + secure.Listener.Addr().String(): "requires TLS: use https://",
	} {
		for _, args := range [][]string{
			{"vault", "list", "--server", url},
			{"sync", url, filepath.Join(t.TempDir(), "mirror"), "--vault", "main", "--patience", "1s"},
			{"audit", url, "--dir", t.TempDir(), "--trust-first-key", "--once"},
		} {
			t.Run(args[0], func(t *testing.T) {
				t.Parallel()
				var said bytes.Buffer
				if code := runFor(t.Context(), t, args, nil, io.Discard, &said); code == 0 || !strings.Contains(said.String(), want) {
					t.Errorf("%v ends with %d and says %q, wanted %q", args, code, &said, want)
				}
			})
		}
	}
}
