package server_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	format "graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/server/combine"
)

type eventAnswer struct {
	eventfiling.Counts
	Seq    uint64
	status int
	body   string
}

// heldStream is the stream app, in which the small requests of the actor shipper wait until finish is called.
type heldStream struct {
	*running
	token    string
	release  chan struct{}
	requests sync.WaitGroup
}

func holdStream(t *testing.T, r *running) *heldStream {
	h := &heldStream{running: r, token: r.grant(t, server.Grant{Actor: "shipper", Roles: []string{"append"}}), release: make(chan struct{})}
	r.do(t, http.MethodPost, "/events/main/app", nil)
	stream, err := eventlog.Find(r.vault, "app")
	if err != nil {
		t.Fatal(err)
	}
	h.requests.Go(func() { r.handler.HoldEvents(r.vault, "shipper", stream, h.release) })
	synctest.Wait()
	return h
}

// post returns when the request waits or has ended. The answer is complete after finish.
func (h *heldStream) post(ctx context.Context, body string, headers ...string) *eventAnswer {
	q := httptest.NewRequestWithContext(ctx, http.MethodPost, h.URL+"/events/main/app", strings.NewReader(body))
	q.Header.Set("Authorization", "Bearer "+h.token)
	for i := 0; i < len(headers); i += 2 {
		q.Header.Set(headers[i], headers[i+1])
	}
	answer := &eventAnswer{}
	h.requests.Go(func() {
		w := httptest.NewRecorder()
		h.handler.ServeHTTP(w, q)
		answer.status, answer.body = w.Code, w.Body.String()
		_ = json.Unmarshal(w.Body.Bytes(), answer) // the tests compare the fields
	})
	synctest.Wait()
	return answer
}

func (h *heldStream) finish() {
	close(h.release)
	h.requests.Wait()
}

func TestSmallRequestsShareABatch(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		h, ctx := holdStream(t, startInMemory(t, server.Options{})), t.Context()
		timed := time.Now().UTC().Format(time.RFC3339) + " failed\n"
		leaving, leave := context.WithCancel(ctx)
		left := h.post(leaving, "left")
		first, second := h.post(ctx, timed+"\tat main\n"), h.post(ctx, `{"n":1}`)
		keyed, other := h.post(ctx, "keyed", "Idempotency-Key", "k"), h.post(ctx, "other", "Authorization", "Bearer "+token)
		narrow := h.grant(t, server.Grant{Actor: "shipper", Roles: []string{"append"}, Prefix: "events/web/"})
		denied := h.post(ctx, "denied", "Authorization", "Bearer "+narrow)
		leave()
		synctest.Wait()
		h.finish()
		ops, err := h.vault.View().Ops(first.Seq)
		if err != nil || len(ops) != 1 || second.Seq != first.Seq || keyed.Seq == first.Seq || other.Seq == first.Seq {
			t.Errorf("%d batches, %v; the records are %d, %d, %d and %d", len(ops), err, first.Seq, second.Seq, keyed.Seq, other.Seq)
		}
		if first.Counts != (eventfiling.Counts{Events: 2, Text: 2}) || second.Counts != (eventfiling.Counts{Events: 1}) {
			t.Errorf("the answers are %s and %s", first.body, second.body)
		}
		stored := h.eventsOf(t, "app")
		if left.status == http.StatusOK || denied.status != http.StatusForbidden || strings.Count(stored, "\n") != 5 {
			t.Errorf("the statuses are %d and %d, and the stream has %q", left.status, denied.status, stored)
		}
	})
}

func TestNoLineContinuesAnotherRequestOrMessage(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		h, ctx := holdStream(t, startInMemory(t, server.Options{})), t.Context()
		const timed, indented, separate = "1999-03-01T14:00:00Z failed\n", "\tat main\n", format.MediaType + "; lines=separate"
		h.post(ctx, timed)
		answers := []*eventAnswer{
			h.post(ctx, indented), h.post(ctx, timed+indented, "Content-Type", separate),
			h.post(ctx, timed+indented, "Content-Type", separate, "Idempotency-Key", "k"),
		}
		h.finish()
		for _, a := range answers {
			if a.status != http.StatusOK {
				t.Errorf("the answer is %s", a.body)
			}
		}
		if of1999 := h.matchesOf(t, format.Query{Stream: "app", Before: time.Date(1999, 4, 1, 0, 0, 0, 0, time.UTC)}); of1999 != strings.Repeat(timed, 3) {
			t.Errorf("the events of 1999 are %q", of1999)
		}
	})
}

func TestARefusedRequestDoesNotFailItsNeighbours(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		h, ctx := holdStream(t, startInMemory(t, server.Options{})), t.Context()
		by := retention.Change{Actor: "admin"}
		_, noClass := retentionadmin.New(h.vault).SetClass(ctx, retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, by)
		scope := retention.Scope{Kind: retention.OfPrefix, Value: "events/app/1999"}
		_, unbound := retentionadmin.New(h.vault).Bind(ctx, retention.Binding{Class: "people", Scope: scope, RequireSubject: true}, by)
		if err := errors.Join(noClass, unbound); err != nil {
			t.Error(err)
		}
		answers := []*eventAnswer{h.post(ctx, "one"), h.post(ctx, "1999-03-01T14:00:00Z refused"), h.post(ctx, "two")}
		h.finish()
		for i, a := range answers {
			if (a.status == http.StatusOK) == (i == 1) {
				t.Errorf("request %d gets %d %s", i, a.status, a.body)
			}
		}
		if stored := h.eventsOf(t, "app"); stored != "one\ntwo\n" && stored != "two\none\n" {
			t.Errorf("the stream has %q", stored)
		}
	})
}

func TestSharedWorkEndsOnlyWithItsLastCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queues combine.Queues[string, int]
		var leave []context.CancelFunc
		ended := make(chan error, 3)
		for i := range 3 { // the first runs alone, and the second then runs for the third too
			ctx, cancel := context.WithCancel(t.Context())
			leave = append(leave, cancel)
			go func() {
				ended <- queues.Do(ctx, "key", i, func(ctx context.Context, _ []int) error {
					<-ctx.Done()
					return base.ErrUnknown
				})
			}()
			synctest.Wait()
		}
		for i, expected := range []int{1, 1, 3} {
			leave[i]()
			synctest.Wait()
			if len(ended) != expected {
				t.Errorf("after caller %d has left, %d calls have ended", i, len(ended))
			}
		}
		for range 3 {
			if err := <-ended; !errors.Is(err, base.ErrUnknown) {
				t.Errorf("a caller gets %v, and not the outcome of its step", err)
			}
		}
	})
}

func TestWarningsReachTheSenderTheLogAndTheMetrics(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var log strings.Builder
		r := startInMemory(t, server.Options{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
		for _, key := range []string{"a", "b", "a", ""} {
			if key == "" {
				time.Sleep(10 * time.Minute)
			}
			body := strings.NewReader(`{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"at 9:00"}},{"body":{"stringValue":"at 9:01"}}]}]}]}`)
			_, said := r.do(t, http.MethodPost, "/events/main/app/v1/logs", body, "Content-Type", "application/json", "Idempotency-Key", key)
			if !strings.HasPrefix(said, `{"partialSuccess":{"errorMessage":"2 of 2 events are possible matches`) {
				t.Errorf("the answer is %s", said)
			}
		}
		metrics := httptest.NewRecorder()
		r.handler.Metrics().ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		if !strings.Contains(metrics.Body.String(), `graven_event_warnings_total{reason="untimed",stream="app",vault="main"} 6`+"\n") {
			t.Error("the metric does not count each stored event once")
		}
		synctest.Wait()
		if strings.Count(log.String(), "reason=untimed") != 2 {
			t.Errorf("expected the warning once in ten minutes:\n%s", log.String())
		}
	})
}
