package server_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/internal/events/eventlog"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

func TestCensusOfStreams(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := start(t, server.Options{})
	r.do(t, http.MethodPost, "/events/main/app", strings.NewReader(`{"n":1}`))
	r.do(t, http.MethodPost, "/events/main/empty", nil)
	reader := "Bearer " + r.grant(t, server.Grant{Actor: "reader", Roles: []string{"read"}, Prefix: "events/app/"})
	if _, said := r.do(t, http.MethodGet, "/events/main", nil, "Authorization", reader); !strings.Contains(said, `"last_arrival":"2`) || strings.Contains(said, "empty") {
		t.Errorf("expected only the stream app, with its last arrival: %s", said)
	}

	last, err := new(eventlog.Census).LastArrival(t.Context(), r.vault.View, "app") // as after a restart
	w := httptest.NewRecorder()
	r.handler.Metrics().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	const name = "graven_events_last_arrival_timestamp_seconds{"
	want := fmt.Sprintf(name+`stream="app",vault="main"} %g`, float64(last.UnixNano())/1e9)
	if text := w.Body.String(); err != nil || !strings.Contains(text, want) || strings.Count(text, name) != 1 {
		t.Errorf("expected only %s: %v\n%s", want, err, text)
	}
}
