package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

// TestLocalCallsRefuseServer checks that a call which requires a store's files is refused before any request.
func TestLocalCallsRefuseServer(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the server got %s", r.URL) }))
	defer server.Close()
	for line, refusal := range map[string]string{
		"keyring rotate":                  "keyring rotate works on the files of a store: run it on the machine of $URL",
		"sync $D/a $D/b":                  "pass $URL as an argument",
		"cluster recover":                 "the store of a stopped node",
		"key encrypt":                     "signing keys are in its store",
		"key decrypt":                     "signing keys are in its store",
		"lane init --home $D":             "a server with --home $URL",
		"lane refresh":                    "a server with --home $URL",
		"lane send files:$D":              "a server with --home $URL",
		"lane import $D":                  "a server with --home $URL",
		"anchor now --timeout 5s":         "--timeout 5s: expected more than 0, and a local store",
		"backup --forget-recovery-key":    "changes a store on this machine",
		"backup $D --recovery-key $D/key": "start the server with --key-backup",
		"backup s3://bucket --take-over":  "on a bucket with --server",
		"export $D --tlog --vault books":  "publishes these files at $URL/log/books/",
		"reads --never":                   "it compares two vaults",
		"reads --receipt $D/headers":      "checked against the entire read ledger",
	} {
		filled := strings.NewReplacer("$D", t.TempDir(), "$URL", server.URL)
		code, _, stderr := runWords(t, strings.Fields(filled.Replace(line+" --server $URL"))...)
		if code != cli.ExitUsage || !strings.Contains(stderr, filled.Replace(refusal)) {
			t.Errorf("%s: exit code %d, expected %d and %q in:\n%s", line, code, cli.ExitUsage, refusal, stderr)
		}
	}
}
