package target

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestTokenInTheClear(t *testing.T) {
	for _, c := range []struct {
		url, token string
		notes      int
	}{
		{"http://ledger.example", "Bearer secret", 1},
		{"http://192.0.2.1:7410", "Bearer secret", 1},
		{"http://ledger.example", "", 0},
		{"https://ledger.example", "Bearer secret", 0},
		{"http://localhost", "Bearer secret", 0},
		{"http://[::1]:7410", "Bearer secret", 0},
	} {
		var said bytes.Buffer
		way := roundTripper{http.NewFileTransport(http.Dir(t.TempDir())), &cli.App{Err: &said}}
		r := httptest.NewRequest("GET", c.url+"/", nil)
		r.Header.Set("Authorization", c.token)
		for range 2 {
			answer, err := way.RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			answer.Body.Close()
		}
		if strings.Count(said.String(), "unencrypted") != c.notes || strings.Contains(said.String(), "secret") {
			t.Errorf("%+v: it says %q", c, &said)
		}
	}
}
