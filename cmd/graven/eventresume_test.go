package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// hourlyRows returns one line for each of some hours, so that each is a batch of its own.
func hourlyRows(name string, first, count int) string {
	var text strings.Builder
	for hour := first; hour < first+count; hour++ {
		fmt.Fprintf(&text, "%s row %s\n", time.Date(2021, 3, 1, hour, 0, 0, 0, time.UTC).Format(time.RFC3339), name)
	}
	return text.String()
}

type countedBody struct {
	io.ReadCloser
	bytes *atomic.Int64
}

func (b countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.bytes.Add(int64(n))
	return n, err
}

func TestAFeedThatResumesListsOnlyWhatIsNew(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	add := func(name, text string) (position string) {
		mustRun(t, s.store, "events", "add", "app", s.write(name, text))
		var said strings.Builder
		runOnStore(t, s.store, []string{"events", "search", "app", "--after", "0", "--count"}, io.Discard, &said)
		return regexp.MustCompile(`resume with --after (\d+)`).FindStringSubmatch(said.String())[1]
	}
	late, recent := hourlyRows("late", 7, 1), hourlyRows("new", 300, 2)
	beforeLate := add("old", hourlyRows("old", 0, 300))
	beforeRecent := add("late", late)
	end := add("recent", recent)

	flags := s.serve()
	place := slices.Index(flags, "--server") + 1
	server, err := url.Parse(flags[place])
	s.must(err)
	var received atomic.Int64
	forward := httputil.NewSingleHostReverseProxy(server)
	forward.ModifyResponse = func(a *http.Response) error {
		a.Body = countedBody{a.Body, &received}
		return nil
	}
	proxy := httptest.NewServer(forward)
	defer proxy.Close()
	flags[place] = proxy.URL
	search := func(after, expected string) (bytes int64) {
		var out, said strings.Builder
		received.Store(0)
		code := runFor(t.Context(), t, slices.Concat(flags, []string{"events", "search", "app", "--after", after}), nil, &out, &said)
		if code != 0 || out.String() != expected {
			t.Errorf("--after %s: exit code %d and %q, expected %q: %s", after, code, &out, expected, &said)
		}
		return received.Load()
	}
	all := search(beforeLate, late+recent) // the list must reach the late batch
	for after, expected := range map[string]string{beforeRecent: recent, end: ""} {
		if bytes := search(after, expected); bytes > all/2 {
			t.Errorf("--after %s received %d bytes, and a list of nearly all keys %d", after, bytes, all)
		}
	}
}
