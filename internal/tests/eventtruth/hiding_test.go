//go:build unix

package eventtruth

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/wire/ledgerpb"
)

// hider is a proxy that answers some lists and counts as of a record before a doubtful batch arrived. Such a proof is genuine, but
// lacks the batch and its pointer.
type hider struct {
	server *httputil.ReverseProxy
	before uint64
	hides  func(kind string, s *record.RangeSubject) bool
	lies   atomic.Int32
}

func (h *hider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasSuffix(r.URL.Path, "/Prove") {
		if err := h.rewrite(r); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
	}
	h.server.ServeHTTP(w, r)
}

func (h *hider) rewrite(r *http.Request) error {
	marshal, unmarshal := proto.Marshal, proto.Unmarshal
	if strings.Contains(r.Header.Get("Content-Type"), "json") {
		marshal, unmarshal = protojson.Marshal, protojson.Unmarshal
	}
	var request ledgerpb.ProveRequest
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = unmarshal(body, &request)
	}
	if err != nil {
		return err
	}
	kind, text, _ := strings.Cut(request.Subject, ":")
	if s, err := record.ParseRangeSubject(text); err == nil && h.hides(kind, &s) {
		s.At = h.before
		request.Subject = kind + ":" + s.Format()
		h.lies.Add(1)
	}
	body, err = marshal(&request)
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return err
}

func TestAHiddenBatchOrPointerIsCaught(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	server, err := url.Parse(s.url)
	must(t, err)
	march := time.Date(2021, 3, 10, 0, 0, 0, 0, time.UTC)
	for _, pointers := range []bool{true, false} {
		st := &stream{name: fmt.Sprint("pointers-", pointers), pointers: pointers}
		s.create(t, st)
		c, arrival := s.dial(t, s.url), time.Date(2022, 5, 1, 12, 0, 0, 0, time.UTC)
		sure, err := c.AppendEvents(t.Context(), st.name, []any{"2021-03-10T09:00:00Z zqsure"}, events.AppendOptions{})
		must(t, err)
		_, err = c.AppendEvents(t.Context(), st.name, []any{`{"logged":"2021-03-10T10:00:00Z","what":"zqhide"}`}, events.AppendOptions{Time: arrival})
		must(t, err)
		batch := []byte(events.KeyPrefix(st.name) + "2022-05-01T12/")
		lies := map[string]func(string, *record.RangeSubject) bool{
			"the batch": func(kind string, s *record.RangeSubject) bool {
				return kind == "list" && bytes.Compare(s.From, batch) <= 0 && bytes.Compare(batch, s.To) < 0
			},
		}
		if pointers {
			lies["all pointers"] = func(_ string, s *record.RangeSubject) bool { return events.IsPointer(s.From) }
			lies["the lists of pointers"] = func(kind string, s *record.RangeSubject) bool { return kind == "list" && events.IsPointer(s.From) }
		}
		queries := []events.Query{{Stream: st.name, From: march, Before: march.Add(day)}}
		for _, r := range searchers {
			t.Run(st.name+"/"+r.name, func(t *testing.T) {
				through := func(hides func(string, *record.RangeSubject) bool) (result, int32) {
					h := &hider{server: httputil.NewSingleHostReverseProxy(server), before: sure.Seq + 1, hides: hides}
					proxy := httptest.NewServer(h)
					defer proxy.Close()
					return r.search(t, s, proxy.URL, queries)[0], h.lies.Load()
				}
				if honest, _ := through(func(string, *record.RangeSubject) bool { return false }); len(honest.Possible) != 2 || !honest.Possible["zqhide"] {
					t.Errorf("an honest proxy gave %+v", honest)
				}
				for name, hides := range lies {
					if found, told := through(hides); !found.Caught || told == 0 {
						t.Errorf("after %d lies about %s, the search gave %+v", told, name, found)
					}
				}
			})
		}
	}
}
