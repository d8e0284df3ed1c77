package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"graven/server"
)

func TestBorrowedTimesAreDoubted(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const observed = `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"observedTimeUnixNano":"1790000000000000000"%s,"body":{"stringValue":%q}}]}]}]}`
	for stream, c := range map[string]struct {
		route, body string
		unsure      int
	}{
		"observed": {"/v1/logs", fmt.Sprintf(observed, "", "ready"), 1},
		"in-body":  {"/v1/logs", fmt.Sprintf(observed, "", "2025-04-04T09:14:00Z ready"), 0},
		"equal":    {"/v1/logs", fmt.Sprintf(observed, `,"timeUnixNano":"1790000000000000000"`, "ready"), 0},
		"wrapper":  {"", `{"time":"2026-09-01T00:00:00Z","Records":[{"eventName":"login","at":"2025-03-04T09:14:00Z"}]}`, 1},
	} {
		if stream == "wrapper" {
			r.do(t, http.MethodPut, "/events/main/wrapper", strings.NewReader(`{"list":"Records"}`), "Content-Type", "application/json")
		}
		_, answer := r.do(t, http.MethodPost, "/events/main/"+stream+c.route, strings.NewReader(c.body), "Content-Type", "application/json")
		_, census := r.do(t, http.MethodGet, "/events/main", nil, "Graven-Census", `{"stream":"`+stream+`","before":"2025-04-01T00:00:00Z"}`)
		hold := `{"vault":"main","matter":"m","reason":"r","scope":{"kind":"prefix","value":"events/` + stream + `/2025-03"}}`
		a, held := r.do(t, http.MethodPost, "/graven.v1.RetentionService/PlaceHold", strings.NewReader(hold), "Content-Type", "application/json")
		doubted := c.unsure > 0
		if strings.Contains(answer, "collector or their wrapper") != doubted || (a.StatusCode == http.StatusOK) != doubted { // a hold that keeps nothing is refused
			t.Errorf("%s: the writer is told %s, and a hold %s", stream, answer, held)
		}
		if !strings.Contains(census, fmt.Sprintf(`"unsure":%d,`, c.unsure)) {
			t.Errorf("%s: the census is %s, expected %d unsure events", stream, census, c.unsure)
		}
	}
}
