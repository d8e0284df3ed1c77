package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"graven/cmd/graven/internal/cli"
	"graven/server/ledgerpb"
)

// answerAsReleased answers GetStatus without the fields that release 0.3.0 lacks.
func answerAsReleased(handler http.Handler, w http.ResponseWriter, r *http.Request) {
	r.Header.Del("Accept-Encoding")
	answer, status := httptest.NewRecorder(), &ledgerpb.GetStatusResponse{}
	handler.ServeHTTP(answer, r)
	cli.Must(proto.Unmarshal(answer.Body.Bytes(), status))
	status.Safeguards.Checks, status.NewestStamp, status.OldestRelease = nil, nil, nil
	body, err := proto.Marshal(status)
	cli.Must(err)
	w.Header().Set("Content-Type", answer.Header().Get("Content-Type"))
	_, _ = w.Write(body) // the command reports a lost answer
}

func TestStatusIsOneAnswer(t *testing.T) {
	s, _ := newStampedStore(t)
	s.ok("", "timestamp", "now")
	key := logKeyOf(s)
	_, handler := serveAnchoring(t, s)
	var asked atomic.Int32
	var released atomic.Bool
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isStatus := path.Base(r.URL.Path) == "GetStatus"
		if isStatus || r.URL.Path == "/status" || strings.HasPrefix(r.URL.Path, "/timestamps/") {
			asked.Add(1)
		}
		if isStatus && released.Load() {
			answerAsReleased(handler, w, r)
		} else {
			handler.ServeHTTP(w, r)
		}
	}))
	defer front.Close()
	setEnv(t, "GRAVEN_TOKEN", fixtureToken)
	setEnv(t, "XDG_STATE_HOME", t.TempDir())
	status := func(text string) (fields map[string]any) {
		cli.Must(json.Unmarshal([]byte(expectRun(t, cli.ExitOK, text, "status", "--server", front.URL, "--log-key", key, "-o", "json")), &fields))
		return fields
	}
	now := status(`{"kind":"timestamp","state":"ok","last_success":`)
	if asked.Load() != 1 {
		t.Errorf("the status took %d unverified answers", asked.Load())
	}
	released.Store(true)
	before := status(`{"kind":"timestamp","state":"unknown","last_success":`)
	for _, field := range []string{"stamp", "oldest_release", "lacks"} {
		if now[field] == nil || !reflect.DeepEqual(now[field], before[field]) {
			t.Errorf("%s is %v, but %v from an older server", field, now[field], before[field])
		}
	}
}
