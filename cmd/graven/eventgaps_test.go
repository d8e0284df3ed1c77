package main

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// gapEvent matches the event by which a follower records a gap.
var gapEvent = regexp.MustCompile(`(?m)^\{.*"graven":"gap".*\n`)

func (s *eventStore) gaps() string {
	return strings.Join(gapEvent.FindAllString(mustRun(s.t, s.store, "events", "search", "app"), -1), "")
}

// wantStop waits for a follower to fail with some words.
func (s *eventStore) wantStop(p *proctest.Process, parts ...string) {
	s.t.Helper()
	if err := p.Wait(); err == nil || errors.Is(err, proctest.ErrHangs) {
		s.t.Errorf("the follower has not failed: %v: %s", err, p.Logged())
	}
	wantParts(s.t, p.Logged(), parts...)
}

func (f *followedLog) startAndStop(parts ...string) {
	f.t.Helper()
	f.wantStop(proctest.Start(f.t, command(f.t, f.store, "events", "add", "app", f.path("app.log"), "--follow", "--cursor", f.path("cursor"))), parts...)
}

func newStoppedLog(t *testing.T) *followedLog {
	f := &followedLog{eventStore: newEventStore(t)}
	f.log(logRows("read", 10, 3))
	f.start()
	f.Kill()
	return f
}

func TestFollowerStopsAtAFileThatItCannotRead(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for name, cause := range map[string]string{"app.log.old": "that name is not read", "old/app.log.1": "that name is not read", "app.log.1.xz": "cannot be read"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newStoppedLog(t)
			f.log(logRows("unread", 10, 1))
			text := f.all
			f.must(os.Mkdir(f.path("old"), 0o700))
			f.rotate(name)
			if strings.HasSuffix(name, ".xz") {
				f.must(os.WriteFile(f.path(name), []byte("\xfd7zXZ\x00\x00\x04"), 0o600))
				f.must(os.Chtimes(f.path(name), time.Time{}, time.Now().Add(time.Hour)))
			}
			f.log(logRows("new", 10, 1))
			for range 2 {
				f.startAndStop(cause, name)
			}
			f.must(os.Remove(f.path(name)))
			f.write("app.log.1", text)
			if f.start(); f.gaps() != "" {
				t.Errorf("no line is missing, but the stream has %s", f.gaps())
			}
		})
	}
}

func TestFollowerRecordsAFileThatIsGone(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for gap, lose := range map[string]func(*followedLog){
		"nor a rotated file has the lines that were read last": func(f *followedLog) { f.must(os.Remove(f.path("app.log"))) },
		"no rotated file has the number 1":                     func(f *followedLog) { f.rotate("app.log.2") },
	} {
		t.Run(gap, func(t *testing.T) {
			t.Parallel()
			f := newStoppedLog(t)
			lose(f)
			for _, run := range []string{"first", "second"} {
				f.log(logRows(run, 10, 1))
				f.start()
				f.Kill()
				f.wantCount(f.gaps(), gap, 1)
			}
		})
	}
}

func TestFollowerStopsOnceAfterARotationToAnUnknownName(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := &followedLog{eventStore: newEventStore(t)}
	f.log(strings.ReplaceAll(logRows("first", 10, 3), "\n", "\r"))
	f.all = strings.ReplaceAll(f.all, "\r", "\n")
	f.start()
	f.rotate("app.log.old")
	f.log(logRows("second", 10, 1))
	f.wantStop(f.Process, "Give rotated files a number or a date")
	f.start()
	f.wantCount(f.gaps(), "unknown name", 1)
}

func TestAConditionMatchesOrFails(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	const at = "2027-03-01T10:00:00Z"
	const object, pairs, prose = `{"time":"` + at + `","user":"ann"}` + "\n", at + " user=bob n=1\n", at + " login of eve\n"
	mustRun(t, s.store, "events", "add", "app", s.write("input", object+pairs+prose))
	for _, place := range [][]string{nil, s.serve()} {
		search := func(flags string) []string {
			return slices.Concat([]string{"events", "search", "app"}, strings.Fields(strings.Replace(flags, "DIR", t.TempDir()+"/proof", 1)), place)
		}
		for flags, expected := range map[string]string{
			"--where user=bob": pairs, "--count-by user": "1\tann\n1\tbob\n1\t(none)\n", "--where n=1 --text user --fields user": `{"user":"bob"}` + "\n",
			"--where data.user=ann": "", "--where user=ann --prove DIR": object, "--where user=bob --prove DIR": pairs,
		} {
			if got := mustRun(t, s.store, search(flags)...); got != expected {
				t.Errorf("%s prints %q, expected %q", flags, got, expected)
			}
		}
		for flags, cause := range map[string]string{
			"--where user=eve": "not in a field", "--where user=eve --newest": "not in a field", "--where user=eve --after 0": "not in a field",
			"--where user=a*": "no wildcards", "--where user=a* --count": "no wildcards", "--where user=a* --newest -n 1": "no wildcards", "--where user=a* --after 0": "no wildcards",
			"--where user==ann": "no other operator", "--where user=a* --prove DIR": "no wildcards",
		} {
			if said, code := tryRun(t, s.store, search(flags)...); code != cli.ExitUsage || !strings.Contains(said, cause) || strings.Contains(said, "verified") {
				t.Errorf("%s gives exit code %d: %s", flags, code, said)
			}
		}
	}
}

func TestARefusedFileStoresNothing(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	mustRun(t, s.store, "retention", "set", "people", "--keep", "none", "--encrypt")
	mustRun(t, s.store, "events", "set", "app", "--class", "people", "--subject-field", "user")
	good := s.write("good", `{"user":"ann"}`+"\n")
	for cause, input := range map[string]string{"is binary": "\x81\xa4user\xa3ann", "several data subjects": `{"user":["ann","bob"]}`} {
		said, code := tryRun(t, s.store, "events", "add", "app", good, s.write(cause, input))
		if _, found := tryRun(t, s.store, "events", "search", "app"); code != cli.ExitUsage || found != cli.ExitNotFound || !strings.Contains(said, cause) {
			t.Errorf("%q gives exit code %d, and a search %d: %s", input, code, found, said)
		}
	}
}

func TestTheAdviceForAGuessedDateWorks(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	const line = "02/03/2026 10:14:05 invoice 17 was approved\n"
	file, err := os.Open(s.write("input", line))
	s.must(err)
	defer file.Close()
	redirected, piped := command(t, s.store, "events", "add", "app", "-"), command(t, s.store, "events", "add", "app", "-")
	redirected.Stdin, piped.Stdin = file, strings.NewReader(line)
	s.wantStop(proctest.Start(t, redirected), "a date would be a guess", "cat FILE | graven events add STREAM -")
	s.must(piped.Run())
	s.wantCount(mustRun(t, s.store, "events", "search", "app"), line, 1)
}
