package server_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/internal/service/eventlog"
	"graven/internal/testkit/tally"
	"graven/server"
)

func TestCensusOfStreams(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := start(t, server.Options{})
	r.do(t, http.MethodPost, "/events/main/app", strings.NewReader(`{"n":1}`))
	r.do(t, http.MethodPost, "/events/main/empty", nil)
	reader := "Bearer " + r.grant(t, server.Grant{Actor: "reader", Roles: []string{"read"}, Prefix: "events/app/"})
	for query, want := range map[string]string{
		``: `"last_arrival":"2`,
		`{"stream":"app","before":"2001-01-01T00:00:00Z"}`:   `"untimed":1,`,
		`{"stream":"app","from":"2001-01-01T00:00:00Z"}`:     `"untimed":0,`,
		`{"stream":"empty","before":"2001-01-01T00:00:00Z"}`: "permission_denied",
		`{"stream":"app/2"}`: "invalid_argument",
	} {
		if _, said := r.do(t, http.MethodGet, "/events/main", nil, "Authorization", reader, "Graven-Census", query); !strings.Contains(said, want) {
			t.Errorf("%s gives %s, expected %s", query, said, want)
		}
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
