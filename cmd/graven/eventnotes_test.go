package main

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// eventServer serves an [eventStore] within the test's process.
type eventServer struct {
	*server.Server
	log watchedOutput
	now []string // the flags that reach it
}

func (s *eventStore) serveHere() *eventServer {
	e := &eventServer{}
	store, err := local.Open(s.t.Context(), s.store, base.Options{})
	s.must(err)
	e.Server, err = server.New(store, server.Options{Token: fixtureToken, Logger: slog.New(slog.NewTextHandler(&e.log, nil))})
	s.must(err)
	now := httptest.NewServer(e.Server)
	s.t.Cleanup(func() {
		now.Close()
		e.Close()
		s.must(store.Close())
	})
	setEnv(s.t, "GRAVEN_TOKEN", fixtureToken)
	setEnv(s.t, "XDG_STATE_HOME", s.path("state"))
	e.now = []string{"--server", now.URL, "--vkey", s.vkey}
	return e
}

// note returns the standard error of a command that must succeed.
func (s *eventStore) note(place []string, words string, more ...string) string {
	s.t.Helper()
	_, said := s.said(place, append(strings.Fields(words), more...)...)
	return said
}

func (s *eventStore) wantCount(text, part string, count int) {
	s.t.Helper()
	if strings.Count(text, part) != count {
		s.t.Errorf("expected %q %d times in: %s", part, count, text)
	}
}

func TestAFeedRefusesALostPosition(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, adopt := range []string{"adopt --nothing-newer", "adopt --new-origin --reason fire"} {
		s := newEventStore(t)
		add := func(name string) (position string) {
			s.note(nil, "events add app", s.write(name, logRows(name, 1, 1)))
			return regexp.MustCompile(`record=(\d+)`).FindStringSubmatch(s.note(nil, "events search app --after 0"))[1]
		}
		reader, _ := s.said(nil, "grant", "reader", "--role", "read")
		narrow, _ := s.said(nil, "grant", "narrow", "--role", "read,prove", "--prefix", "events/app/")
		safe := add("kept")
		s.note(nil, "backup --recovery-key "+recoveryPub, s.path("backup"))
		add("lost")
		lost := add("gone")
		s.wantCount(s.note(nil, "events search app --after", lost), "warning", 0)
		s.store = s.path("restored")
		s.note(nil, "restore --recovery-key "+recoveryKey, s.path("backup"))
		s.note(nil, adopt)
		refusal := func(place []string, position string) string {
			said, code := tryRun(t, s.store, append([]string{"events", "search", "app", "--after", position}, place...)...)
			if code == 0 || !strings.Contains(said, "the vault was restored") || strings.Contains(said, " row ") {
				t.Errorf("--after %s gives exit code %d: %s", position, code, said)
			}
			return said
		}
		advised := regexp.MustCompile(`resume with --after (\d+)\.`).FindStringSubmatch(refusal(nil, lost))[1]
		later := add("new")
		add("newer")
		s.vkey, _, _ = strings.Cut(mustRun(t, s.store, "key"), "\n")
		check := func(place []string) {
			refusal(place, lost)
			refusal(place, "2"+later[1:]) // of a history with a further restore
			both := logRows("new", 1, 1) + logRows("newer", 1, 1)
			for position, expected := range map[string]string{safe: both, advised: both, later: logRows("newer", 1, 1)} {
				if found, said := s.said(place, "events", "search", "app", "--after", position); found != expected {
					t.Errorf("--after %s gives %q: %s", position, found, said)
				}
			}
		}
		check(nil)
		remote := s.serveHere().now
		setEnv(t, "GRAVEN_TOKEN", strings.TrimSpace(reader))
		check(remote)
		setEnv(t, "GRAVEN_TOKEN", strings.TrimSpace(narrow))
		wantParts(t, refusal(remote, lost), "a grant for the whole vault")
		s.note(remote, "events search app --after", later)
	}
}

func TestAWrappersSubjectIsExportedAndErased(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	s.note(nil, "retention set logs --encrypt")
	s.note(nil, "events set app --class logs --subject-field user --list-field Records --compress")
	s.note(nil, "events add app", s.write("input", `{"user":"ann","Records":[`+strings.Repeat(`{"did":"login"},`, 20)+`{"did":"logout"}]}`))
	for name, export := range map[string]string{"plain": "export", "package": "export --audit-package"} {
		wantParts(t, s.note(nil, export+" --data-subject ann", s.path(name)), "gzip")
		readme, err := os.ReadFile(s.path(name + "/README.txt"))
		s.must(err)
		wantParts(t, string(readme), "zcat")
		files, err := filepath.Glob(s.path(name + "/files/*/*.gz"))
		s.must(err)
		packed, err := os.ReadFile(strings.Join(files, " "))
		s.must(err)
		_, err = gzip.NewReader(strings.NewReader(string(packed)))
		s.must(err)
	}
	mustRun(t, s.store, "verify", s.path("package"), "--vkey", s.vkey)
	s.note(nil, "shred --data-subject ann --reason request")
	if left, _ := s.said(nil, "events", "search", "app"); left != "" {
		t.Errorf("the erasure leaves %s", left)
	}
}

func TestTheServerCountsTheWarningsOfClients(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	s.note(nil, "retention set logs --encrypt")
	s.note(nil, "events set app --class logs --subject-field user")
	e := s.serveHere()
	uploaded := `{"user":"ann","text":"` + strings.Repeat("x", 3<<19) + `"}`
	s.note(e.now, "events add app", s.write("input", "{}\n2021-03-01 10:00:00 text\n"+uploaded))
	s.note(e.now, "events set app --compress")
	s.note(e.now, "events add app", s.path("input"))
	metrics := httptest.NewRecorder()
	e.Metrics().ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for reason, count := range map[string]int{"untimed": 4, "zoneless": 2, "unattributed": 4} {
		wantParts(t, metrics.Body.String(), fmt.Sprintf(`graven_event_warnings_total{reason=%q,stream="app",vault="main"} %d`+"\n", reason, count))
		s.wantCount(e.log.String(), "reason="+reason, 1)
	}
}

func TestNotesOnStreamSettings(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	wantParts(t, s.note(nil, "events set app --year 2019"), "before the stream gets live events", "--year ''")
	s.wantCount(s.note(nil, "events set app --year= --zone= --time-layout= --list-field= --time-field="), "note", 0)
}

// onText calls a function for each write that has a text.
type onText struct {
	watchedOutput
	text string
	then func()
}

func (w *onText) Write(p []byte) (int, error) {
	if strings.Contains(string(p), w.text) {
		w.then()
	}
	return w.watchedOutput.Write(p)
}

func TestLiveCommandsDoNotRepeatThemselves(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	remote, input := s.serveHere().now, s.write("input", "{}\n")
	// follow adds an event each time that a command says a text, and interrupts the command the last time.
	follow := func(text string, times int, args ...string) string {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		said := &onText{text: text, then: func() {
			times--
			if times > 0 {
				s.note(remote, "events add app", input)
			} else {
				interrupt()
			}
		}}
		runApp(ctx, &cli.App{In: strings.NewReader(""), Out: io.Discard, Err: said, Conf: cli.Config{Env: envOf(t)}}, slices.Concat(args, remote))
		return said.String()
	}
	s.wantCount(follow("warning", 1, "events", "add", "app", input, "--follow"), "1 of 1 events", 1)
	said := follow("position:", 5, "events", "search", "app", "--follow")
	s.wantCount(said, "verified:", 1)
	s.wantCount(said, "position:", 5)
}
