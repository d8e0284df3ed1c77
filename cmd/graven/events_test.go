package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// eventStore is a new store in a folder of its own.
type eventStore struct {
	t                *testing.T
	dir, store, vkey string
}

func newEventStore(t *testing.T) *eventStore {
	s := &eventStore{t: t, dir: t.TempDir()}
	s.store = s.path("store")
	s.vkey = strings.TrimSpace(mustRun(t, s.store, "init"))
	return s
}

func (s *eventStore) path(name string) string { return filepath.Join(s.dir, name) }

func (s *eventStore) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// write appends to a file.
func (s *eventStore) write(name, text string) string {
	f, err := os.OpenFile(s.path(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	s.must(err)
	_, err = f.WriteString(text)
	s.must(err)
	s.must(f.Close())
	return s.path(name)
}

// serve returns the flags that reach the store through a server.
func (s *eventStore) serve() []string {
	_, at := startServer(s.t, s.store, "serve", "--listen", "127.0.0.1:0", "--drain", "0s")
	setEnv(s.t, "GRAVEN_TOKEN", at.Token)
	return []string{"--server", at.URL, "--vkey", s.vkey}
}

// await waits until the stream has as many events as a text has lines, and requires that they are the same.
func (s *eventStore) await(p *proctest.Process, expected string) {
	s.t.Helper()
	var out watchedOutput
	p.Await(s.t, func() error {
		out = watchedOutput{}
		if runOnStore(s.t, s.store, []string{"events", "search", "app", "--where", "graven!=gap"}, &out, io.Discard); strings.Count(out.String(), "\n") < strings.Count(expected, "\n") {
			return fmt.Errorf("the stream has %.2000q", out.String())
		}
		return nil
	})
	if out.String() != expected {
		s.t.Fatalf("the stream has %.2000q, expected %.2000q", out.String(), expected)
	}
}

func sortedLines(text string) string { return strings.Join(slices.Sorted(strings.Lines(text)), "") }

func TestEventSearchesEqualJQ(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("it needs jq")
	}
	s, random := newEventStore(t), rand.New(rand.NewPCG(60, 2))
	march, users := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC), []string{"u-1", "u-17", "Zoë", "<a&b>", "x=y"}
	var input strings.Builder
	for i := range 3000 {
		at := march.Add(time.Duration(random.IntN(48*60)) * time.Minute)
		spelled := []any{at.Format(time.RFC3339), at.In(time.FixedZone("", -19800)).Format(time.RFC3339), at.Unix(), at.UnixMilli()}[random.IntN(4)]
		e := map[string]any{"n": i, "time": spelled, "unix": at.Unix(), "request": map[string]any{"status": 200 + random.IntN(3), "tags": []string{users[i%5], users[i%3]}}}
		if random.IntN(10) > 0 {
			e["user"] = users[random.IntN(len(users))]
		}
		line, err := json.Marshal(e) // it escapes <, & and >
		s.must(err)
		input.Write(append(line, '\n'))
	}
	file := s.write("input.jsonl", input.String())
	mustRun(t, s.store, "events", "add", "app", file)
	remote := s.serve()
	for round := range 12 {
		from := march.Add(time.Duration(random.IntN(40*60)) * time.Minute)
		to, user := from.Add(time.Duration(random.IntN(20*60))*time.Minute), users[round%len(users)]
		c := []struct{ flag, term, jq, sql string }{
			{"--where", "user=" + user, ".user == $u", "event ->> 'user' = 'USER'"},
			{"--where", "user!=" + user, ".user != $u", "event ->> 'user' IS DISTINCT FROM 'USER'"},
			{"--where", "request.status=201", ".request.status == 201", "event #>> '{request,status}' = '201'"},
			{"--where", "request.tags=" + user, "any(.request.tags[]; . == $u)", "event #> '{request,tags}' ? 'USER'"},
			{"--text", user, "any(.. | strings; contains($u))", "strpos(event::text, 'USER') > 0"},
			{"--where", "nothing=1", ".nothing == 1", "event ->> 'nothing' = '1'"},
		}[round%6]
		numbers, err := exec.Command("jq", "-r", "--arg", "u", user, fmt.Sprintf("select(.unix >= %d and .unix <= %d and %s) | .n", from.Unix(), to.Unix(), c.jq), file).Output()
		s.must(err)
		var expected []string
		for number := range strings.Lines(string(numbers)) {
			expected = append(expected, strings.TrimSpace(number))
		}
		var lines string
		for i, line := range slices.Collect(strings.Lines(input.String())) {
			if slices.Contains(expected, fmt.Sprint(i)) {
				lines += line
			}
		}
		place, proof := [][]string{nil, remote}[round/6], s.path(fmt.Sprint("proof", round))
		search := []string{"events", "search", "app", "--since", from.Format(time.RFC3339), "--until", to.Format(time.RFC3339), c.flag, c.term, "--prove", proof}
		found := mustRun(t, s.store, append(search, place...)...)
		saved, err := os.ReadFile(filepath.Join(proof, "matches.jsonl"))
		s.must(err)
		if sortedLines(found) != sortedLines(lines) || sortedLines(string(saved)) != sortedLines(lines) {
			t.Errorf("%v finds %d bytes and saves %d, but jq finds %d", search, len(found), len(saved), len(lines))
		}
		wantParts(t, mustRun(t, s.store, "verify", proof, "--vkey", s.vkey), fmt.Sprintf("matches    %d\n", len(expected)))
		query := fmt.Sprintf("SELECT (event ->> 'n')::int AS n FROM graven.events WHERE stream = 'app' AND time BETWEEN '%s' AND '%s' AND %s ORDER BY (event ->> 'n')::int",
			from.Format(time.RFC3339), to.Format(time.RFC3339), strings.ReplaceAll(c.sql, "USER", user))
		if rows := strings.Fields(mustRun(t, s.store, append([]string{"sql", query, "-o", "csv"}, place...)...)); !slices.Equal(rows[1:], expected) {
			t.Errorf("%s gives %d rows, but jq finds %d", query, len(rows)-1, len(expected))
		}
	}
}

func TestEventOutputs(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	const a, b = `{"time":"2027-03-01T10:00:00Z","id":1,"user":{"id":"=ann"},"tags":["x","y"]}`, `{"time":"2027-03-01T11:00:00Z","id":2,"tags":["x"]}`
	mustRun(t, s.store, "events", "add", "app", s.write("input", a+"\n"+a+"\n"+b+"\n2027-03-01T12:00:00Z plain\n"))
	for flags, expected := range map[string]string{
		"--count":                                "4\n",
		"--count --unique id":                    "3\n",
		"--count-by tags":                        "3\tx\n2\ty\n1\t(none)\n",
		"--count-by user.id -o json":             `{"count":2,"value":"=ann"}` + "\n" + `{"count":2,"value":null}` + "\n",
		"--fields user.id,tags -n 1":             `{"user.id":"=ann","tags":["x","y"]}` + "\n",
		"--fields user.id,tags -n 1 -o csv":      "user.id,tags\r\n'=ann,\"x, y\"\r\n",
		"--text plain -o json":                   `"2027-03-01T12:00:00Z plain"` + "\n",
		"--text plain -o csv":                    "time,record,event\r\n2027-03-01T12:00:00Z,6,2027-03-01T12:00:00Z plain\r\n",
		"--until 2027-02-28 -o csv":              "time,record,event,possible\r\n",
		"--since 2027-03-01 --where tags!=y -n1": b + "\n",
	} {
		if got := mustRun(t, s.store, append([]string{"events", "search", "app"}, strings.Fields(flags)...)...); got != expected {
			t.Errorf("%s prints %q, expected %q", flags, got, expected)
		}
	}
	noted, _ := tryRun(t, s.store, "events", "search", "app", "--where", "ID=9")
	wantParts(t, noted, `No event that was read has the field "ID"`)
	mustRun(t, s.store, "events", "add", "ids", s.write("ids", strings.Repeat(`{"id":null}`+"\n"+`{"id":""}`+"\n", 2)))
	if got := mustRun(t, s.store, "events", "search", "ids", "--count", "--unique", "id"); got != "4\n" {
		t.Errorf("%q events without an id are left", got)
	}
	mustRun(t, s.store, "retention", "set", "secret", "--keep", "1y", "--encrypt")
	noted, _ = tryRun(t, s.store, "events", "set", "ids", "--class", "secret", "--subject-field", "id")
	wantParts(t, noted, "does not reach them")
	mustRun(t, s.store, "policy", "set", "--once", "events/") // as the manual advises for many streams
	mustRun(t, s.store, "events", "add", "second", s.path("input"))
	for args, expected := range map[string]int{
		"search ap": 3, "search app --where user": 2, "search app --since 2027-03-02 --until 2027-03-01": 2, "search app --follow --count": 2, "search a/b": 2,
		"add app - --follow": 2, "add app " + s.dir: 2, "add app " + s.write("x.zip", "PK\x03\x04 and more"): 2, "set app --class none": 3, "set app --subject-field user": 2,
	} {
		if out, code := tryRun(t, s.store, append([]string{"events"}, strings.Fields(args)...)...); code != expected {
			t.Errorf("%s: exit code %d, expected %d: %s", args, code, expected, out)
		}
	}
}

func TestEventsOfAnOpenPipeAreCommittedAndFollowed(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, remote := range []bool{false, true} {
		s := newEventStore(t)
		var place []string
		if remote {
			place = s.serve()
		}
		follower := proctest.Start(t, command(t, s.store, append([]string{"events", "search", "app", "--follow", "--where", "user=ann"}, place...)...))
		add := command(t, s.store, append([]string{"events", "add", "app", "-"}, place...)...)
		pipe, err := add.StdinPipe()
		s.must(err)
		adder := proctest.Start(t, add)
		for _, line := range []string{`{"user":"ann"}`, `{"user":"ann","time":"2001-01-01T00:00:00Z"}`, `{"user":"ann","n":3}`} {
			_, err := io.WriteString(pipe, `{"user":"bob"}`+"\n"+line+"\n")
			s.must(err)
			if got := strings.TrimSpace(follower.Line(t)); got != line {
				t.Fatalf("the follower prints %q, expected %q", got, line)
			}
		}
		s.must(pipe.Close())
		s.must(adder.Wait())
		wantParts(t, adder.Printed(), "events=6")
	}
}

func TestFollowedFileSurvivesRotationsAndKills(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	var all string
	n := 0
	log := func(name string, count int) {
		var text string
		for range count {
			n++
			text += fmt.Sprintf(`{"time":"2027-03-01T10:00:00Z","n":%d}`+"\n", n)
		}
		s.write(name, text)
		all += text
	}
	start := func() *proctest.Process {
		return proctest.Start(t, command(t, s.store, "events", "add", "app", s.path("app.log"), "--follow", "--cursor", s.path("cursor")))
	}
	rotate := func() {
		for i := 8; i > 0; i-- {
			for _, suffix := range []string{"", ".gz"} {
				_ = os.Rename(s.path(fmt.Sprint("app.log.", i, suffix)), s.path(fmt.Sprint("app.log.", i+1, suffix))) // most are missing
			}
		}
	}
	rename := func() {
		rotate()
		s.must(os.Rename(s.path("app.log"), s.path("app.log.1")))
		s.write("app.log", "")
	}
	s.write("app.log.1", "older than the command\n")
	s.write("app-error.log", "another log\n")
	log("app.log", 100)
	p := start()
	s.await(p, all)

	s.write("app.log", `{"time":"2027-03-01T10:00:00Z","half":`)
	rename()
	s.write("app.log.1", "true}\n") // the program has not reopened its log yet
	all += `{"time":"2027-03-01T10:00:00Z","half":true}` + "\n"
	log("app.log", 100)
	s.await(p, all)

	log("app.log", 5)
	text, err := os.ReadFile(s.path("app.log"))
	s.must(err)
	rotate()
	s.write("app.log.1", string(text))
	s.must(os.Truncate(s.path("app.log"), 0))
	log("app.log", 200)
	s.await(p, all)

	p.Kill()
	log("app.log", 10)
	rename()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	text, err = os.ReadFile(s.path("app.log.1"))
	s.must(err)
	_, _ = w.Write(text) // a buffer takes everything
	s.must(w.Close())
	s.write("app.log.1.gz", packed.String())
	s.must(os.Remove(s.path("app.log.1")))
	log("app.log", 10)
	rename()
	log("app.log", 10)
	p = start()
	s.await(p, all)

	// A kill just after the cursor was saved meets the transaction on its way.
	for range 4 {
		before, _ := os.ReadFile(s.path("cursor"))
		log("app.log", 500)
		p.Await(t, func() error {
			if now, err := os.ReadFile(s.path("cursor")); err != nil || bytes.Equal(now, before) {
				return fmt.Errorf("the cursor is %s, %v", now, err)
			}
			return nil
		})
		p.Kill()
		p = start()
	}
	log("app.log", 1)
	s.await(p, all)
	if strings.Contains(p.Logged(), "MISSING") {
		t.Error(p.Logged())
	}

	p.Kill()
	s.must(os.Remove(s.path("app.log")))
	log("app.log", 1)
	p = start()
	s.await(p, all)
	wantParts(t, s.gaps(), "MISSING")
}

func TestFollowerTellsRotatedFilesFromOthers(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	var all string
	log := func(name string) {
		line := fmt.Sprintf(`{"time":"2027-03-01T10:00:00Z","n":%d}`+"\n", len(all))
		s.write(name, line)
		all += line
	}
	move := func(from, to string) { s.must(os.Rename(s.path(from), s.path(to))) }
	read := func(name string) string {
		text, err := os.ReadFile(s.path(name))
		s.must(err)
		return string(text)
	}
	start := func(actor string) *proctest.Process {
		return proctest.Start(t, command(t, s.store, "events", "add", "app", s.path("link/current"), "--follow", "--actor", actor, "--rotated-dir", s.path("old")))
	}
	s.must(errors.Join(os.Mkdir(s.path("old"), 0o700), os.Mkdir(s.path("link"), 0o700), os.Symlink("../w.log", s.path("link/current"))))
	log("w.log")
	p := start("ann")
	s.await(p, all)

	s.write("w.2.log", "another worker's log\n")
	move("w.log", "w.log.1")
	log("w.log")
	s.await(p, all)
	log("w.log.1") // a worker that reopens its log late
	s.await(p, all)

	_ = p.Stop() // an interrupted command fails
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = io.WriteString(w, read("w.log.1")) // a buffer takes everything
	s.must(w.Close())
	s.write("w.log.3.gz", packed.String()) // with a new time
	s.must(os.Remove(s.path("w.log.1")))
	log("w.log")
	move("w.log", "old/current.2")
	log("w.log")
	move("w.log", "old/current.1")
	log("w.log")
	s.write("w.log.20270301", read("w.log")) // a backup
	log("w.log")
	tick := time.Now() // a coarse clock gives both files the same time
	s.must(errors.Join(os.Chtimes(s.path("w.log.20270301"), tick, tick), os.Chtimes(s.path("w.log"), tick, tick)))
	p = start("bob")
	s.await(p, all)

	text := read("w.log")
	s.write("w.log.1", text)
	s.must(os.Truncate(s.path("w.log"), 0))
	s.write("w.log", strings.Repeat("\x00", len(text))) // a writer without O_APPEND
	log("w.log")
	s.await(p, all)
	if strings.Contains(p.Logged(), "MISSING") {
		t.Error(p.Logged())
	}

	p.Kill()
	s.write("w.log.4.xz", "\xfd7zXZ\x00\x00\x04")
	s.must(os.Chtimes(s.path("w.log.4.xz"), time.Time{}, time.Now().Add(time.Second)))
	log("w.log")
	s.wantStop(start("bob"), "w.log.4.xz", "cannot be read")
}

func TestEventsTakeTheClassOfEachBinding(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, remote := range []bool{false, true} {
		s := newEventStore(t)
		mustRun(t, s.store, "retention", "set", "year", "--keep", "1y", "--encrypt")
		mustRun(t, s.store, "retention", "set", "decade", "--keep", "10y", "--encrypt")
		mustRun(t, s.store, "events", "set", "app", "--class", "year", "--subject-field", "user")
		mustRun(t, s.store, "retention", "bind", "decade", "--prefix", "events/app/2027-03")
		mustRun(t, s.store, "retention", "bind", "year", "--prefix", "events/people/", "--require-subject")
		var place []string
		if remote {
			place = s.serve()
		}
		refusal, _ := tryRun(t, s.store, append([]string{"events", "add", "people", s.write("people", "{}\n")}, place...)...)
		wantParts(t, refusal, "--subject-field")
		input := `{"time":"2027-02-01T10:00:00Z","user":"ann"}` + "\n" + `{"time":"2027-03-01T10:00:00Z","user":"ann","pad":"` + strings.Repeat("x", 5<<20) + `"}` + "\n"
		mustRun(t, s.store, append([]string{"events", "add", "app", s.write("input", input)}, place...)...)
		if got := mustRun(t, s.store, append([]string{"events", "search", "app"}, place...)...); got != input {
			t.Errorf("the stream has %.200q", got)
		}
		for month, class := range map[string]string{"02": "year", "03": "decade"} {
			listed := mustRun(t, s.store, append([]string{"list", "events/app/2027-" + month}, place...)...)
			key := regexp.MustCompile(`events/app/\S+`).FindString(listed)
			if shown := mustRun(t, s.store, append([]string{"retention", "show", key}, place...)...); !regexp.MustCompile(`class\W+` + class).MatchString(shown) {
				t.Errorf("expected the class %s in %s", class, shown)
			}
		}
	}
}

func TestFollowerRefusesAnotherHistory(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	const line = `{"time":"2027-03-01T10:00:00Z"}` + "\n"
	follow := []string{"events", "add", "app", s.write("app.log", line), "--follow"}
	s.must(os.CopyFS(s.path("old"), os.DirFS(s.store)))
	p := proctest.Start(t, command(t, s.store, follow...))
	s.await(p, line)
	_ = p.Stop() // an interrupted command fails

	// The copy grows past the record that the cursor names.
	s.must(filepath.WalkDir(s.path("old"), func(name string, _ os.DirEntry, err error) error { return errors.Join(err, os.Chmod(name, 0o700)) }))
	for range 6 {
		mustRun(t, s.path("old"), "put", "key", s.path("app.log"))
	}
	p = proctest.Start(t, command(t, s.path("old"), follow...))
	if err := p.Wait(); err == nil {
		t.Error("the command succeeded")
	}
	wantParts(t, p.Logged(), "which the log no longer has")
}

func TestFollowerWaitsForItsServer(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	const line = `{"time":"2027-03-01T10:00:00Z"}` + "\n"
	token := strings.Repeat("t", 32)
	s.must(os.WriteFile(s.path("token"), []byte(token), 0o600))
	serve := []string{"serve", "--listen", proctest.Address(t), "--drain", "0s", "--token-file", s.path("token")}
	first, at := startServer(t, s.store, serve...)
	s.must(first.Stop())
	p := proctest.Start(t, command(t, s.store, "events", "add", "app", s.write("app.log", line), "--follow", "--server", at.URL, "--vkey", s.vkey, "--token-file", s.path("token")))
	p.Await(t, func() error {
		if !strings.Contains(p.Logged(), "trying again") {
			return errors.New("it does not wait")
		}
		return nil
	})
	startServer(t, s.store, serve...)
	s.await(p, line)
}
