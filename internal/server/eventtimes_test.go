package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"graven/internal/server"
)

func TestBorrowedTimesAreDoubted(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const observed = `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"observedTimeUnixNano":"1790000000000000000"%s,"body":{"stringValue":%q}}]}]}]}`
	for stream, c := range map[string]struct {
		route, body string
		doubted     bool
	}{
		"observed": {"/v1/logs", fmt.Sprintf(observed, "", "ready"), false},
		"unread":   {"/v1/logs", fmt.Sprintf(observed, "", "ready since 4/3/25 9:14"), true},
		"in-body":  {"/v1/logs", fmt.Sprintf(observed, "", "2025-04-04T09:14:00Z ready"), false},
		"equal":    {"/v1/logs", fmt.Sprintf(observed, `,"timeUnixNano":"1790000000000000000"`, "ready"), false},
		"wrapper":  {"", `{"time":"2026-09-01T00:00:00Z","Records":[{"eventName":"login","at":"2025-03-04T09:14:00Z"}]}`, true},
	} {
		if stream == "wrapper" {
			r.do(t, http.MethodPut, "/events/main/wrapper", strings.NewReader(`{"list":"Records"}`), "Content-Type", "application/json")
		}
		_, answer := r.do(t, http.MethodPost, "/events/main/"+stream+c.route, strings.NewReader(c.body), "Content-Type", "application/json")
		hold := `{"vault":"main","matter":"m","reason":"r","scope":{"kind":"prefix","value":"events/` + stream + `/2025-03"}}`
		a, held := r.do(t, http.MethodPost, "/graven.v1.RetentionService/PlaceHold", strings.NewReader(hold), "Content-Type", "application/json")
		if strings.Contains(answer, "possible matches") != c.doubted || (a.StatusCode == http.StatusOK) != c.doubted { // a hold that keeps nothing is refused
			t.Errorf("%s: the writer is told %s, and a hold %s", stream, answer, held)
		}
	}
}
