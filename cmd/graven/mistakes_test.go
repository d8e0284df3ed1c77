package main

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestAddressHints(t *testing.T) {
	t.Parallel()
	// Like the web console, this server refuses the client's POST requests.
	console := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusMethodNotAllowed)
	}))
	defer console.Close()
	busy := console.Listener.Addr().String()
	store := filepath.Join(t.TempDir(), "store")
	if code, _, stderr := runWords(t, "init", "--store", store); code != cli.ExitOK {
		t.Fatal(stderr)
	}
	for hint, words := range map[string][]string{
		"own URL: --server " + cli.Quote(console.URL) + "\n": {"vault", "list", "--server", console.URL + "/console/"},
		"another port with --listen ":                        {"serve", "--store", store, "--listen", busy},
		"another port with --sql-listen ":                    {"serve", "--store", store, "--listen", "127.0.0.1:0", "--sql-listen", busy},
	} {
		if code, _, stderr := runWords(t, words...); code != cli.ExitOther || !strings.Contains(stderr, hint) {
			t.Errorf("graven %v: exit code %d, expected %d and %q in:\n%s", words, code, cli.ExitOther, hint, stderr)
		}
	}
}
