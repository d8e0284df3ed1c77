package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestStatusIsOneAnswer(t *testing.T) {
	s, _ := newStampedStore(t)
	s.ok("", "timestamp", "now")
	key := logKeyOf(s)
	_, handler := serveAnchoring(t, s)
	var asked atomic.Int32
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isStatus := path.Base(r.URL.Path) == "GetStatus"
		if isStatus || r.URL.Path == "/status" || strings.HasPrefix(r.URL.Path, "/timestamps/") {
			asked.Add(1)
		}
		handler.ServeHTTP(w, r)
	}))
	defer front.Close()
	setEnv(t, "GRAVEN_TOKEN", fixtureToken)
	setEnv(t, "XDG_STATE_HOME", t.TempDir())
	var fields map[string]any
	text := expectRun(t, cli.ExitOK, `{"kind":"timestamp","state":"ok","last_success":`, "status", "--server", front.URL, "--vkey", key, "-o", "json")
	cli.Must(json.Unmarshal([]byte(text), &fields))
	if asked.Load() != 1 {
		t.Errorf("the status took %d unverified answers", asked.Load())
	}
	for _, field := range []string{"stamp", "lacks"} {
		if fields[field] == nil {
			t.Errorf("the status has no %s", field)
		}
	}
}
