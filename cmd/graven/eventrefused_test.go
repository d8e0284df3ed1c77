package main

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record/events"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

const severalPersons = `{"user":["alice","bob"]}` + "\n"

// personRows returns events of one person and one hour that no other name has.
func personRows(name string, count int) string {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, `{"time":"2021-03-01T10:00:00Z","user":"ann","row":"%s %d"}`+"\n", name, i)
	}
	return text.String()
}

func newPersonalLog(t *testing.T) *followedLog {
	s := newEventStore(t)
	mustRun(t, s.store, "retention", "set", "audit", "--encrypt")
	mustRun(t, s.store, "events", "set", "app", "--class", "audit", "--subject-field", "user")
	return &followedLog{eventStore: s}
}

func (f *followedLog) follower() *exec.Cmd {
	return command(f.t, f.store, "events", "add", "app", f.path("app.log"), "--follow", "--cursor", f.path("cursor"))
}

// wantRefusal runs a command that must stop at an event of several persons, with all earlier events stored.
func (f *followedLog) wantRefusal(cmd *exec.Cmd, parts ...string) {
	f.t.Helper()
	p := proctest.Start(f.t, cmd)
	if exit, is := errors.AsType[*exec.ExitError](p.Wait()); !is || exit.ExitCode() != cli.ExitUsage {
		f.t.Fatalf("expected exit code 2: %s", p.Report())
	}
	wantParts(f.t, p.Logged(), append(parts, events.ErrSeveralSubjects.Error())...)
	if got := mustRun(f.t, f.store, "events", "search", "app", "--where", "graven!=gap"); got != f.all {
		f.t.Errorf("the stream has %.2000q, expected %.2000q", got, f.all)
	}
}

func TestFollowerStopsOnceAtSeveralPersons(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, name := range []string{"app.log", "app.log.1.gz"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newPersonalLog(t)
			f.log(personRows("first", 1))
			f.start()
			f.Kill()
			f.log(personRows("before", 20))
			offset, neighbour := len(f.all), personRows("neighbour", 1)
			// The second refused event shares its line with a good one.
			f.write("app.log", severalPersons+strings.TrimSpace(severalPersons)+neighbour+personRows("after", 3))
			if name != "app.log" {
				f.rotate(name)
				f.write("app.log", "")
			}
			for i, stored := range []string{"", neighbour} {
				f.all += stored
				place := fmt.Sprintf("the line at byte offset %d", offset+i*len(severalPersons))
				f.wantRefusal(f.follower(), name+": "+place+":", "continues after that line")
				f.wantCount(f.gaps(), name+", in "+place+", was refused because it names several persons", 1)
			}
			f.all += personRows("after", 3)
			f.log(personRows("last", 1))
			f.start()
			f.wantCount(f.gaps(), "\n", 2)
			f.wantCount(mustRun(t, f.store, "events", "search", "app"), "alice", 0)
		})
	}
}

func TestAPipeStoresTheEventsBeforeSeveralPersons(t *testing.T) {
	t.Parallel()
	for _, count := range []int{20, 10_020} { // the latter take two transactions
		f := newPersonalLog(t)
		f.all = personRows("before", count)
		cmd := command(t, f.store, "events", "add", "app", "-")
		cmd.Stdin = strings.NewReader(f.all + severalPersons + personRows("after", 3))
		f.wantRefusal(cmd, fmt.Sprintf("event %d:", count+1))
	}
}

func TestAnEmptySettingDropsNoProtection(t *testing.T) {
	t.Parallel()
	f := newPersonalLog(t)
	for _, flag := range []string{"--class", "--subject-field"} {
		if said, code := tryRun(t, f.store, "events", "set", "app", flag, ""); code != cli.ExitUsage || !strings.Contains(said, flag+" is empty") {
			t.Errorf("an empty %s gives exit code %d: %s", flag, code, said)
		}
	}
	mustRun(t, f.store, "events", "set", "app", "--time-field", "at")
	wantParts(t, mustRun(t, f.store, "events", "set", "app", "--time-field", ""), "time=(automatic) subject=user class=audit")
	wantParts(t, mustRun(t, f.store, "help", "events", "set"), "except that --class and\n--subject-field refuse it")
}
