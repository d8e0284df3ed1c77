package eventlibs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/wire/ledgerpb"
)

// addHours appends the events 0 to 5, two for each hour, in two calls.
func addHours(t *testing.T, to calls) {
	for _, numbers := range [][]int{{1, 3, 4}, {0, 2, 5}} {
		var list []any
		for _, n := range numbers {
			list = append(list, object{"n": n, "user": fmt.Sprint("u-", n%3), "time": noon.Add(time.Duration(n) * 30 * time.Minute)})
		}
		_, err := to.AppendEvents(t.Context(), "app", list, events.AppendOptions{})
		must(t, err)
	}
}

func TestSearch(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		to := start()
		addHours(t, to)
		_, err := to.AppendEvents(t.Context(), "app", []any{object{"n": 6, "time": "2026-03-01 01:00:00"}}, events.AppendOptions{})
		must(t, err)
		if _, remote := to.(*client.Client); remote {
			to = s.dial(s.grant("events/app/", "read", "prove"))
		}
		for _, c := range []struct {
			q             events.Query
			o             events.SearchOptions
			found, saying string
		}{
			{events.Query{Where: []string{"user=u-1"}}, events.SearchOptions{}, "1 4", "2 of the 7 events"},
			{events.Query{Any: [][]string{{"user=u-1", "n=0"}}, Text: []string{"u-"}}, events.SearchOptions{NewestFirst: true}, "4 1 0", "no match is left out"},
			{events.Query{From: noon.Add(time.Hour), Before: noon.Add(2 * time.Hour)}, events.SearchOptions{}, "6 3 2", "may be outside the dates: 1."},
			{events.Query{}, events.SearchOptions{NewestFirst: true, Limit: 3}, "5 4 3", "These are the newest 3 of the matches"},
			{events.Query{Text: []string{"user"}}, events.SearchOptions{Limit: 1}, "1", "These are the first 1 of"},
			{events.Query{Where: []string{"usr=u-1"}}, events.SearchOptions{}, "", `has the field "usr"`},
		} {
			var kept []*events.Match
			c.q.Stream = "app"
			r, err := to.SearchEvents(t.Context(), c.q, c.o, func(m *events.Match) error { kept = append(kept, m); return nil })
			must(t, err)
			var found []string
			for _, m := range kept {
				found = append(found, string(m.JSON("n")))
			}
			verdict := strings.Join(r.Verdict, " ")
			if strings.Join(found, " ") != c.found || !strings.Contains(verdict, c.saying) || r.Limited != (c.o.Limit > 0) || r.Matches != uint64(len(found)) || r.Position != s.Vault.View().Seq() {
				t.Errorf("%s: found %q, %+v", &c.q, found, r)
			}
		}
		stop := errors.New("stop")
		if _, err := to.SearchEvents(t.Context(), events.Query{Stream: "app"}, events.SearchOptions{}, func(*events.Match) error { return stop }); !errors.Is(err, stop) {
			t.Errorf("the caller's error became %v", err)
		}
		if _, err := start().SearchEvents(t.Context(), events.Query{Stream: "ap"}, events.SearchOptions{}, nil); !errors.Is(err, events.ErrNoEvents) {
			t.Errorf("an unknown stream gave %v", err)
		}
	})
}

func answerOf(r *http.Request, honest http.Handler) []byte {
	r.Header.Set("Accept-Encoding", "identity")
	answer := httptest.NewRecorder()
	honest.ServeHTTP(answer, r)
	return answer.Body.Bytes()
}

func sendProto(w http.ResponseWriter, message []byte) {
	w.Header().Set("Content-Type", "application/proto")
	_, _ = w.Write(message) // the client reports a broken answer
}

func TestAHiddenBatchIsCaught(t *testing.T) {
	for name, lie := range map[string]func(s *record.RangeSubject, firstCall uint64){
		"a later start":      func(s *record.RangeSubject, _ uint64) { s.From = []byte("events/app/2026-03-01T13") },
		"an earlier record":  func(s *record.RangeSubject, firstCall uint64) { s.At = firstCall + 1 },
		"a shorter page":     func(s *record.RangeSubject, _ uint64) { s.Limit = 1 },
		"a batch is emptied": nil,
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			c := s.dial(token)
			addHours(t, c)
			firstCall := s.Vault.View().Seq() - 3
			s.between.Store(new(intercept(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
				if strings.HasPrefix(r.URL.Path, "/values/") {
					_, _ = w.Write(bytes.Repeat([]byte("\n"), 1000))
					return
				}
				if !strings.HasSuffix(r.URL.Path, "/Prove") {
					honest.ServeHTTP(w, r)
					return
				}
				var q ledgerpb.ProveRequest
				var a ledgerpb.ProveResponse
				body, _ := io.ReadAll(r.Body)
				_ = proto.Unmarshal(body, &q)
				if text, lists := strings.CutPrefix(q.Subject, "list:"); lists && lie != nil {
					subject, _ := record.ParseRangeSubject(text)
					lie(&subject, firstCall)
					q.Subject = "list:" + subject.Format()
				}
				body, _ = proto.Marshal(&q)
				r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
				_ = proto.Unmarshal(answerOf(r, honest), &a)
				if lie == nil {
					a.Values = slices.DeleteFunc(a.Values, func(value []byte) bool { return bytes.Contains(value, []byte(`"n":5`)) })
				}
				body, _ = proto.Marshal(&a)
				sendProto(w, body)
			})))
			for _, o := range []events.SearchOptions{{}, {NewestFirst: true, Limit: 2}} {
				if r, err := c.SearchEvents(t.Context(), events.Query{Stream: "app"}, o, nil); !errors.Is(err, client.ErrLie) {
					t.Errorf("%+v: got %+v, %v", o, r, err)
				}
			}
		})
	}
}
