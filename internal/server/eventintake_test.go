package server_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	format "graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

func (r *running) eventsOf(t *testing.T, stream string) string {
	t.Helper()
	return r.matchesOf(t, format.Query{Stream: stream})
}

func (r *running) matchesOf(t *testing.T, q format.Query) (lines string) {
	t.Helper()
	search, _ := format.NewSearch(q)
	from, err := eventlog.Local(r.vault.View())
	if err == nil {
		_, err = eventsearch.Search(t.Context(), from, search, func(m *eventsearch.Match) error {
			lines += string(m.Line) + "\n"
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

func packed(from io.Reader) string {
	var text bytes.Buffer
	w, _ := gzip.NewWriterLevel(&text, gzip.BestSpeed)
	_, _ = io.Copy(w, from) // a buffer takes everything
	_ = w.Close()
	return text.String()
}

func TestEventRequests(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := start(t, server.Options{})
	const one = `{"time":"2027-03-01T14:00:00Z","n":1}`
	writer := "Bearer " + r.grant(t, server.Grant{Actor: "shipper", Roles: []string{"append"}, Prefix: "events/app/"})
	for _, c := range []struct {
		path, body string
		headers    []string
		status     int
		said       string
	}{
		{"app?timeout=30s", packed(strings.NewReader(one)), []string{"Content-Encoding", "gzip", "Authorization", writer}, 200, `"events":1`},
		{"app", one, []string{"Content-Type", "application/x-www-form-urlencoded", "Idempotency-Key", "k"}, 200, `"replayed":false`},
		{"app", one + "\r\n", []string{"Idempotency-Key", "k"}, 200, `"replayed":true`},
		{"app", one + "\n" + one, []string{"Idempotency-Key", "k"}, 412, "other events"},
		{"app", "", nil, 200, `"stream":{"name":"app","version":2,"takes":4,"pointers":true}`},
		{"text", "not json\n\xff", nil, 200, `"text":2`},
		{"aws", "{\"Records\": [\n" + one + "," + one + "]}", nil, 200, `"events":2`},
		{"aws", "SQLite format 3\x00", nil, 400, "sqlite3 -json"},
		{"other", one, []string{"Authorization", writer}, 403, "events/app/"},
		{"app", one, []string{"Authorization", "Bearer unknown-token-of-a-shipper"}, 401, ""},
		{"a%20b", one, nil, 400, "stream name"},
		{"app", one, []string{"Graven-Class", "x"}, 400, "Graven-Class"},
		{"app", one, []string{"Content-Encoding", "br"}, 415, "gzip"},
		{"app", packed(strings.NewReader(one))[:20], []string{"Content-Encoding", "gzip"}, 400, "cut off"},
		{"app", packed(strings.NewReader(strings.Repeat("\n", 64<<20+1))), []string{"Content-Encoding", "gzip"}, 413, "after decompression"},
		{"app", "\x0a\x00", []string{"Content-Type", "application/x-protobuf"}, 400, "/v1/logs"},
		{"other", one, []string{"Content-Type", "application/msgpack"}, 415, "is not text"},
		{"other", one, []string{"Content-Type", "application/bson"}, 415, "is not text"},
		{"other", "\x81\xa4user\xa3ann", []string{"Content-Type", "application/json"}, 400, "is binary"},
		{"other", "\x81\xa4user\xa3ann", []string{"Content-Type", format.MediaType}, 400, "is binary"},
		{"other", packed(strings.NewReader("\x81\xa4user\xa3ann")), []string{"Content-Encoding", "gzip"}, 400, "is binary"},
		{"types", one, []string{"Content-Type", "application/x-ndjson"}, 200, `"events":1`},
		{"types", one, []string{"Content-Type", "application/cloudevents+json; charset=utf-8"}, 200, `"events":1`},
		{"types", one, []string{"Content-Type", "application/logplex-1"}, 200, `"events":1`},
		{"types", one, []string{"Content-Type", "application/octet-stream"}, 200, `"events":1`},
		{"types", packed(strings.NewReader(one)), []string{"Content-Type", "application/gzip"}, 200, `"events":1`},
		{"types", "M\xfcller \x1b[31mdenied\x00\n", []string{"Content-Type", "text/plain; charset=iso-8859-1"}, 200, `"events":1`},
		{"app/v1/logs", one, []string{"Content-Type", "text/plain"}, 415, "OTLP"},
		{"app/v1/logs", one, []string{"Content-Type", "application/json"}, 400, "resourceLogs"},
		{"otel/v1/logs", `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"intValue":7}}]}]}]}`, []string{"Content-Type", "application/json; charset=utf-8"}, 200, `{}`},
	} {
		if a, said := r.do(t, http.MethodPost, "/events/main/"+c.path, strings.NewReader(c.body), c.headers...); a.StatusCode != c.status || !strings.Contains(said, c.said) {
			t.Errorf("%s with %q: %d %s", c.path, c.headers, a.StatusCode, said)
		}
	}
	for stream, expected := range map[string]string{"app": one + "\n" + one + "\n", "text": "not json\n\xff\n", "otel": `{"body":7}` + "\n", "other": ""} {
		if got := r.eventsOf(t, stream); got != expected {
			t.Errorf("%s has %q", stream, got)
		}
	}
	if a, said := r.do(t, http.MethodPut, "/events/main/app", strings.NewReader(`{"time":"at"}`), "Authorization", writer); a.StatusCode != http.StatusForbidden {
		t.Errorf("a writer changes the settings: %d %s", a.StatusCode, said)
	}
}

func TestOnlyTheEventWithSeveralSubjectsIsRefused(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	by := retention.Change{Actor: "admin"}
	_, noClass := retentionadmin.New(r.vault).SetClass(t.Context(), retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, by)
	_, unbound := retentionadmin.New(r.vault).Bind(t.Context(), retention.Binding{Class: "people", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "events/app/"}}, by)
	if a, said := r.do(t, http.MethodPut, "/events/main/app", strings.NewReader(`{"subject":"user"}`)); noClass != nil || unbound != nil || a.StatusCode != http.StatusOK {
		t.Fatal(noClass, unbound, said)
	}
	const one, several = `{"user":"ann"}` + "\n", `{"user":["ann","bob"]}` + "\n"
	const logs = `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"ann"}},` +
		`{"body":{"arrayValue":{"values":[{"stringValue":"ann"},{"stringValue":"bob"}]}}}]}]}]}`
	stored := 0
	for _, c := range []struct {
		path, body, id string
		status, stored int
		said           string
	}{
		{"", one, "", 200, 1, `"events":1`},
		{"", several, "", 422, 0, `"refused":1,"refused_numbers":[1]`},
		{"", one + several + one, "", 422, 2, `"message":"1 of 3 events were refused, and the other 2 are stored; the first is number 2: `},
		{"", strings.Repeat(one, 2000) + several + several, "", 422, 2000, `"refused":2,"refused_numbers":[2001,2002]`},
		{"", strings.Repeat(several, 101), "", 422, 0, `,99,100],`},
		{"", several + one, "k", 422, 1, `"replayed":false`},
		{"", several + one, "k", 422, 0, `"replayed":true`},
		{"/v1/logs", logs, "", 200, 1, `{"partialSuccess":{"rejectedLogRecords":"1","errorMessage":"1 of 2 events were refused`},
	} {
		if c.path != "" {
			r.do(t, http.MethodPut, "/events/main/app", strings.NewReader(`{"subject":"body"}`))
		}
		a, said := r.do(t, http.MethodPost, "/events/main/app"+c.path, strings.NewReader(c.body), "Content-Type", "application/json", "Idempotency-Key", c.id)
		if a.StatusCode != c.status || !strings.Contains(said, c.said) || strings.Contains(said, "bob") {
			t.Errorf("%.60q: %d %s", c.body, a.StatusCode, said)
		}
		stored += c.stored
		if lines := r.eventsOf(t, "app"); strings.Count(lines, "\n") != stored || strings.Contains(lines, "bob") {
			t.Fatalf("%.60q: expected %d events, but the stream has %.200q", c.body, stored, lines)
		}
	}
	metrics := httptest.NewRecorder()
	r.handler.Metrics().ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if said := metrics.Body.String(); !strings.Contains(said, `{reason="several_subjects",stream="app",vault="main"} 107`+"\n") {
		t.Errorf("the metrics lack the refused events: %.200s", said)
	}
}

func TestALargeRequestIsRepeatedSafely(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	body := strings.Repeat("x\n", 50_001)
	for _, expected := range []string{`"replayed":false`, `"replayed":true`} {
		if _, said := r.do(t, http.MethodPost, "/events/main/app", strings.NewReader(body), "Idempotency-Key", "k"); !strings.Contains(said, expected) {
			t.Errorf("the answer is %s", said)
		}
	}
	search, _ := format.NewSearch(format.Query{Stream: "app"})
	from, _ := eventlog.Local(r.vault.View())
	if tally, err := eventsearch.Search(t.Context(), from, search, func(*eventsearch.Match) error { return nil }); tally.Events != 50_001 || err != nil {
		t.Errorf("%+v, %v", tally, err)
	}
}
