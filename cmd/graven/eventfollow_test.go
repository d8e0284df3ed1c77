package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// logRows returns lines of one hour that no other name has.
func logRows(name string, hour, count int) string {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, "2021-03-01T%02d:00:00Z row %s %d\n", hour, name, i)
	}
	return text.String()
}

func awaitText(t *testing.T, p *proctest.Process, output func() string, part string) {
	t.Helper()
	p.Await(t, func() error {
		if !strings.Contains(output(), part) {
			return fmt.Errorf("%q is not printed", part)
		}
		return nil
	})
}

// interruptingWriter interrupts a command at its first output.
type interruptingWriter struct {
	io.Writer
	interrupt func()
}

func (w interruptingWriter) Write(p []byte) (int, error) {
	w.interrupt()
	return w.Writer.Write(p)
}

func TestAFeedResumesAtEveryPosition(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	var all string
	for i := range 4 { // each record has an earlier and a later hour than those before it
		text := logRows("late", 10-i, 600) + logRows("new", 11+i, 600)
		mustRun(t, s.store, "events", "add", "app", s.write(fmt.Sprint(i), text))
		all += text
	}
	search := func(after string, flags ...string) []string {
		return append([]string{"events", "search", "app", "--after", after}, flags...)
	}
	var out, said watchedOutput
	runOnStore(t, s.store, search("0"), &out, &said)
	positions := regexp.MustCompile(`position: record=(\d+) events=(\d+)`).FindAllStringSubmatch(said.String(), -1)
	if out.String() != all || len(positions) != 4 {
		t.Fatalf("%d of %d bytes: %s", len(out.String()), len(all), &said)
	}
	for _, p := range positions {
		n, _ := strconv.Atoi(p[2])
		if rest := mustRun(t, s.store, search(p[1])...); strings.Join(strings.SplitAfter(all, "\n")[:n], "")+rest != all {
			t.Errorf("%d lines follow %s", strings.Count(rest, "\n"), p[0])
		}
	}
	for limit, note := range map[string]string{"1200": "\n", "1203": ", which prints the last 3 events again"} {
		text, _ := tryRun(t, s.store, search("0", "-n", limit)...)
		wantParts(t, text, "resume with --after "+positions[0][1]+note)
	}
	if text, code := tryRun(t, s.store, search("999")...); code == cli.ExitOK {
		t.Errorf("a position after the log's end is accepted: %s", text)
	}

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var first, note watchedOutput
	app := &cli.App{In: strings.NewReader(""), Out: interruptingWriter{&first, interrupt}, Err: &note, Conf: cli.Config{Env: envOf(t)}}
	runApp(ctx, app, search("0", "--follow", "--store", s.store))
	resume := regexp.MustCompile(`resume with --after (\d+)\n`).FindStringSubmatch(note.String())
	if resume == nil || first.String() == all || first.String()+mustRun(t, s.store, search(resume[1])...) != all {
		t.Errorf("the interrupted feed printed %d bytes, and says: %s", len(first.String()), &note)
	}
}

func TestAFeedOutlastsItsServer(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	all := logRows("first", 10, 3)
	mustRun(t, s.store, "events", "add", "app", s.write("first", all))
	s.must(os.WriteFile(s.path("token"), bytes.Repeat([]byte("t"), 32), 0o600))
	serve := []string{"serve", "--listen", proctest.Address(t), "--drain", "0s", "--token-file", s.path("token")}
	server, at := startServer(t, s.store, serve...)
	address, err := url.Parse(at.URL)
	s.must(err)
	relay := httputil.NewSingleHostReverseProxy(address)
	relay.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	var proofs atomic.Int64
	relay.ModifyResponse = func(r *http.Response) error { // every other proof is cut off
		if !strings.HasSuffix(r.Request.URL.Path, "/Prove") || proofs.Add(1)%2 == 0 {
			return nil
		}
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		r.Header.Set("Content-Length", fmt.Sprint(len(body)))
		r.Body = io.NopCloser(bytes.NewReader(body[:len(body)/2]))
		return err
	}
	front := httptest.NewUnstartedServer(relay)
	front.Config.Protocols = &http.Protocols{}
	front.Config.Protocols.SetHTTP1(true)
	front.Config.Protocols.SetUnencryptedHTTP2(true)
	front.Start()
	t.Cleanup(front.Close)
	p := proctest.Start(t, command(t, s.store, "events", "search", "app", "--follow", "--server", front.URL, "--vkey", s.vkey, "--token-file", s.path("token")))
	awaitText(t, p, p.Logged, "events=3\n")
	server.Kill()
	awaitText(t, p, p.Logged, "trying again")
	late := logRows("late", 8, 2)
	mustRun(t, s.store, "events", "add", "app", s.write("late", late))
	startServer(t, s.store, serve...)
	awaitText(t, p, p.Logged, "events=5\n")
	awaitText(t, p, p.Printed, late)
	if p.Printed() != all+late {
		t.Errorf("the feed is %q", p.Printed())
	}
}

// followedLog is app.log with the command that follows it.
type followedLog struct {
	*eventStore
	*proctest.Process
	all string // what the stream must have
}

func (f *followedLog) log(text string) {
	f.write("app.log", text)
	f.all += text
}

func (f *followedLog) start() {
	f.t.Helper()
	f.Process = proctest.Start(f.t, command(f.t, f.store, "events", "add", "app", f.path("app.log"), "--follow", "--cursor", f.path("cursor")))
	f.await(f.Process, f.all)
}

// rotate renames the log, or compresses it if the name says so.
func (f *followedLog) rotate(name string) {
	f.must(os.Rename(f.path("app.log"), f.path(name)))
	if strings.HasSuffix(name, ".gz") {
		text, err := os.ReadFile(f.path(name))
		f.must(err)
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(text) // a buffer takes everything
		f.must(w.Close())
		f.must(os.WriteFile(f.path(name), packed.Bytes(), 0o600))
	}
}

// downgradeCursor leaves the fields that 0.3.0 writes.
func (f *followedLog) downgradeCursor() {
	text, err := os.ReadFile(f.path("cursor"))
	f.must(err)
	var c map[string]any
	f.must(json.Unmarshal(text, &c))
	for _, file := range c["files"].([]any) {
		for _, field := range []string{"trail", "packed", "lead"} {
			delete(file.(map[string]any), field)
		}
	}
	text, err = json.Marshal(c)
	f.must(err)
	f.must(os.WriteFile(f.path("cursor"), text, 0o600))
}

func TestFollowerTellsEqualHeadersApart(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	header := logRows("header", 10, 50)
	for name, c := range map[string]struct {
		rows            [3]int
		suffix, trailer string
		oldCursor       bool
	}{
		"shorter":            {rows: [3]int{100, 20, 10}},
		"cursor of 0.3.0":    {rows: [3]int{100, 20, 10}, oldCursor: true},
		"compressed":         {rows: [3]int{20, 5, 100}, suffix: ".gz"},
		"only a header read": {rows: [3]int{0, 20, 10}},
		"equal at both ends": {rows: [3]int{9, 9, 9}, trailer: header},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := &followedLog{eventStore: newEventStore(t)}
			f.log(header + logRows("fri", 10, c.rows[0]) + c.trailer)
			f.start()
			f.Kill()
			if c.oldCursor {
				f.downgradeCursor()
			}
			f.log(logRows("unread", 10, 1))
			f.rotate("app.log.2" + c.suffix)
			f.log(header + logRows("sat", 10, c.rows[1]) + c.trailer)
			f.rotate("app.log.1" + c.suffix)
			f.log(header + logRows("sun", 10, c.rows[2]) + c.trailer)
			for i := range 2 {
				f.log(logRows(fmt.Sprint("run", i), 10, 1))
				f.start()
				f.Kill()
				if regexp.MustCompile("MISSING|edited|twice").MatchString(f.Logged()) {
					t.Error(f.Logged())
				}
			}
		})
	}
}

func TestFollowerKnowsACopyThatLacksTheLastLines(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := &followedLog{eventStore: newEventStore(t)}
	copied := logRows("copied", 10, 300)
	f.log(copied + logRows("after the copy", 10, 2))
	f.start()
	f.Kill()
	f.must(os.Chtimes(f.write("app.log.1", copied), time.Time{}, time.Now().Add(time.Hour)))
	f.must(os.Truncate(f.path("app.log"), 0))
	for i := range 2 {
		f.log(logRows(fmt.Sprint("run", i), 10, 1))
		f.start()
		f.Kill()
	}
}

func TestFollowerReportsEdits(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := &followedLog{eventStore: newEventStore(t)}
	f.log(logRows("a", 10, 300))
	overwrite := func(row string) {
		file, err := os.OpenFile(f.path("app.log"), os.O_WRONLY, 0)
		f.must(err)
		_, err = file.WriteAt([]byte("ROW"), int64(strings.Index(f.all, row)))
		f.must(err)
		f.must(file.Close())
		f.log(logRows("after "+row, 10, 1))
	}
	f.start()
	f.Kill()
	overwrite("row a 100")
	f.start()
	awaitText(t, f.Process, f.Logged, "was edited within")

	said := len(f.Logged())
	overwrite("row a 150")
	awaitText(t, f.Process, func() string { return f.Logged()[said:] }, "was edited within")
	f.await(f.Process, f.all)

	shortened := logRows("a", 10, 200) // as sed -i does it
	f.must(os.Rename(f.write("new", shortened), f.path("app.log")))
	f.await(f.Process, f.all+shortened)
	awaitText(t, f.Process, f.Logged, "was edited, truncated or replaced")
}

func TestContinuationLinesStayWithinTheirFile(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := &followedLog{eventStore: newEventStore(t)}
	f.log("2021-03-01T10:00:00Z ERROR failed\n")
	f.start()
	f.log("\tat next.Poll(Poll.java:1)\n")
	f.await(f.Process, f.all)
	f.Kill()
	f.log("\tat next.Run(Run.java:2)\n")
	trace := f.all
	f.rotate("app.log.1")
	f.log("\tat other.File(File.java:3)\n")
	f.start()
	f.Kill()
	const possible = `{"@possible":true,"line":"\u0009at other.File(File.java:3)"}` + "\n"
	long := trace + strings.Repeat("\tat x\n", 10_000) // more than one transaction
	mustRun(t, f.store, "events", "add", "files", f.write("long", long), f.path("app.log"))
	for stream, expected := range map[string]string{"app": trace, "files": long} {
		if got := mustRun(t, f.store, "events", "search", stream, "--until", "2021-03-01", "-o", "json"); !strings.HasSuffix(got, possible) || strings.Count(got, "@possible") != 1 ||
			strings.Count(got, "\n") != strings.Count(expected, "\n")+1 {
			t.Errorf("%s must have its trace under that day, and the other file's line as a possible match: %.300q", stream, got)
		}
	}
}

func TestALiveSearchIsRecordedAsOneFeed(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	mustRun(t, s.store, "policy", "set", "--reads", "strict")
	mustRun(t, s.store, "events", "add", "app", s.write("rows", logRows("first", 10, 1)))
	server, at := startServer(t, s.store, "serve", "--listen", "127.0.0.1:0", "--drain", "0s")
	setEnv(t, "GRAVEN_TOKEN", at.Token)
	remote := []string{"--server", at.URL, "--vkey", s.vkey}
	p := proctest.Start(t, command(t, s.store, append([]string{"events", "search", "app", "--follow"}, remote...)...))
	awaitText(t, p, p.Logged, "events=1\n")
	const arrivals = 10
	for i := range arrivals {
		mustRun(t, s.store, append([]string{"events", "add", "app", s.write(fmt.Sprint(i), logRows(fmt.Sprint(i), 10, 1))}, remote...)...)
		awaitText(t, p, p.Logged, fmt.Sprintf("events=%d\n", i+2))
	}
	p.Kill()
	s.must(server.Stop())
	if report := mustRun(t, s.store, "reads"); strings.Count(report, "events/app/") >= arrivals || strings.Count(report, " Feed ") != 2 {
		t.Errorf("expected the reads of the first search, a feed and its end:\n%s", report)
	}
}
