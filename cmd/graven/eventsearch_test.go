package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

func TestAlternativesAndNewestFirst(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	event := func(clock, user, action string) string {
		return fmt.Sprintf(`{"time":"2027-03-01T%s:00Z","user":%q,"action":%q}`+"\n", clock, user, action)
	}
	a, b, c, d := event("09:50", "ann", "read"), event("10:40", "bob", "export"), event("10:20", "ann", "export"), event("10:30", "eve", "read")
	mustRun(t, s.store, "events", "add", "app", s.write("first", b+a+c))
	mustRun(t, s.store, "events", "add", "app", s.write("second", d))
	for _, place := range [][]string{nil, s.serve()} {
		search := func(flags string) []string {
			return slices.Concat([]string{"events", "search", "app"}, strings.Fields(flags), place)
		}
		for flags, expected := range map[string]string{
			"--newest":                       b + d + c + a,
			"--newest -n 2":                  b + d,
			"--newest -n 3 --unique action":  b + d,
			"--where user=ann --or user=eve": a + c + d,
			"--where user=ann --or user=bob --where action=export --newest": b + c,
			"--text eve --or bob --where action!=read":                      b,
			"--where user=ann --or action=read --count-by user":             "2\tann\n1\teve\n",
			"--newest -n 1 --until 2027-03-01T10:25:00Z":                    c,
		} {
			if got := mustRun(t, s.store, search(flags)...); got != expected {
				t.Errorf("%s prints %q, expected %q", flags, got, expected)
			}
		}
		said, _ := tryRun(t, s.store, search("--newest -n 2 --where user!=x --or usr=x")...)
		wantParts(t, said, "verified: These are the newest 2 of the matches", "Older events may match too", `has the field "usr"`)
		proof := filepath.Join(t.TempDir(), "proof")
		mustRun(t, s.store, search("--where user=bob --or user=eve --prove "+proof)...)
		wantParts(t, mustRun(t, s.store, "verify", proof, "--vkey", s.vkey), "matches    2\n", `("user=bob" or "user=eve")`)
		for _, flags := range []string{"--or user=ann", "--where user=ann --or bob", "--newest --follow", "--newest --count"} {
			if code := runOnStore(t, s.store, search(flags), io.Discard, io.Discard); code != 2 {
				t.Errorf("%s gives exit code %d", flags, code)
			}
		}
	}
}

// Release 0.3.0 stored a wrapper as one event, so its searches name the wrapper's fields.
func TestTheFieldsOfAWrapperStillMatch(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	const login, put = `{"eventTime":"2027-03-01T10:00:00Z","eventName":"Login"}`, `{"eventTime":"2027-03-01T10:01:00Z","eventName":"Put"}`
	const own, nested = `{"time":"2027-03-01T10:00:00Z","user":"ann"}`, `{"time":"2027-03-01T10:00:00Z","data":{"user":"bob"}}`
	for stream, input := range map[string]string{
		"trail": `{"Records":[` + login + "," + put + "]}",
		"watch": `{"logGroup":"web","logEvents":[` + login + "]}",
		"app":   own + "\n" + nested,
	} {
		mustRun(t, s.store, "events", "add", stream, s.write(stream, input+"\n"))
	}
	for _, place := range [][]string{nil, s.serve()} {
		for flags, expected := range map[string]string{
			"trail --where eventName=Login":                                    login,
			"trail --where Records.eventName=Login":                            login,
			"trail --where Records.eventName!=Login":                           put,
			"trail --where Records.eventName=Put --after 0":                    put,
			"trail --count-by Records.eventName":                               "1\tLogin\n1\tPut",
			"trail --fields Records.eventName -n 1":                            `{"Records.eventName":"Login"}`,
			"watch --where @wrapper.logGroup=web --fields logEvents.eventName": `{"logEvents.eventName":"Login"}`,
			"app --where data.user=ann --count":                                "0",
		} {
			args := slices.Concat([]string{"events", "search"}, strings.Fields(flags), place)
			var out, said strings.Builder
			if code := runOnStore(t, s.store, args, &out, &said); code != 0 || out.String() != expected+"\n" {
				t.Errorf("%s gives exit code %d and %q, expected %q: %s", flags, code, &out, expected, &said)
			}
		}
		for _, stream := range []string{"trail", "app"} {
			proof := filepath.Join(t.TempDir(), "proof")
			printed := mustRun(t, s.store, slices.Concat([]string{"events", "search", stream, "--where", "Records.eventName=Put", "--prove", proof}, place)...)
			mustRun(t, s.store, "verify", proof, "--vkey", s.vkey)
			matches, err := os.ReadFile(filepath.Join(proof, "matches.jsonl"))
			s.must(err)
			report, err := os.ReadFile(filepath.Join(proof, "report.txt"))
			s.must(err)
			if string(matches) != printed || !bytes.HasPrefix(report, []byte("graven/audit-package/v6")) {
				t.Errorf("the search of %s prints %q, and its proof has %q in %.30q", stream, printed, matches, report)
			}
		}
	}
}

func TestAServerThatHidesABatchIsCaught(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	mustRun(t, s.store, "events", "add", "app", s.write("rows", hourlyRows("ann", 0, 3)))
	flags := s.serve()
	place := slices.Index(flags, "--server") + 1
	server, err := url.Parse(flags[place])
	s.must(err)
	mustRun(t, s.store, slices.Concat([]string{"events", "add", "apq", s.write("fewer", hourlyRows("ann", 0, 2))}, flags)...)
	var lies atomic.Int64
	forward := httputil.NewSingleHostReverseProxy(server)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if bytes.Contains(body, []byte("list:")) { // it proves the list of a stream that lacks the last batch
			body = bytes.ReplaceAll(body, []byte("app"), []byte("apq"))
			lies.Add(1)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	flags[place] = proxy.URL
	for _, way := range []string{"--text ann", "--newest -n 1", "--count-by user", "--text bob --or ann"} {
		lies.Store(0)
		var out, said strings.Builder
		code := runFor(t.Context(), t, slices.Concat(flags, []string{"events", "search", "app"}, strings.Fields(way)), nil, &out, &said)
		if code != 1 || out.Len() > 0 || lies.Load() == 0 {
			t.Errorf("%s gives exit code %d and %q after %d lies: %s", way, code, &out, lies.Load(), &said)
		}
	}
}

func TestPagesOfASearch(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	add := func(hour int, numbers ...int) {
		var lines string
		for _, n := range numbers {
			lines += fmt.Sprintf(`{"time":"2027-03-01T%d:00:00Z","n":%d}`+"\n", hour, n)
		}
		mustRun(t, s.store, "events", "add", "app", s.write(fmt.Sprint(numbers[0]), lines))
	}
	add(10, 1, 2, 3)
	add(11, 4, 5)
	add(11, 6, 7)
	search := []string{"events", "search", "app", "--newest", "-n", "3", "--fields", "n", "-o", "json"}
	var paged, cursor string
	for page := range 3 {
		args := search
		if page > 0 {
			args = slices.Concat(search, []string{"--cursor", cursor})
		}
		said, code := tryRun(t, s.store, args...)
		_, next, more := strings.Cut(said, "\ncursor: ")
		if code != 0 || more != (page < 2) || strings.Contains(said, "follows its cursor") != (page > 0) || strings.Contains(said, "note:") {
			t.Fatalf("page %d: exit code %d: %s", page, code, said)
		}
		paged += mustRun(t, s.store, args...)
		if more {
			cursor = strings.TrimSpace(next)
		}
		add(11, 10+page)
	}
	if got := strings.NewReplacer(`{"n":`, "", "}\n", "").Replace(paged); got != "7654321" {
		t.Errorf("the pages have %q", got)
	}
	for flags, problem := range map[string]string{
		"app --cursor ": "requires --newest", "other --newest --cursor ": "another stream", "app --newest --cursor A": "malformed",
		"app --newest --unique n --cursor ": "cannot be used with --unique",
	} {
		if said, code := tryRun(t, s.store, strings.Fields("events search "+flags+cursor)...); code != 2 || !strings.Contains(said, problem) {
			t.Errorf("%s: exit code %d: %s", flags, code, said)
		}
	}
}

func TestJSONAndCSVOfEventsAreUTF8(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	const line = `{"time":"2021-03-01T10:00:00Z","user":"M` + "\xfc" + `ller"}` + "\n"
	mustRun(t, s.store, "events", "add", "app", s.write("input", line))
	for flags, expected := range map[string]string{
		"": line, "--fields user": "M\xfcller", "--count-by user -o json": `M\ufffdller`,
		"-o json": strings.ReplaceAll(line, "\xfc", "\uFFFD"), "--fields user -o json": "{\"user\":\"M\uFFFDller\"}\n",
		"-o csv": "M\uFFFDller", "--fields user -o csv": "M\uFFFDller", "--count-by user -o csv": "1,M\uFFFDller",
	} {
		wantParts(t, mustRun(t, s.store, append([]string{"events", "search", "app"}, strings.Fields(flags)...)...), expected)
	}
}
