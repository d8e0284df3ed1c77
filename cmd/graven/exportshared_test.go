package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// fourPersons returns events that share a batch.
func fourPersons() (lines string) {
	for _, user := range []string{"ann", "bob", "cy", "dee"} {
		lines += fmt.Sprintf(`{"time":"2021-03-01T10:00:00Z","user":%q}`+"\n", user)
	}
	return lines
}

func TestEveryWayOutOfASharedBatchTellsOfItsEmptyLines(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	mustRun(t, s.store, "retention", "set", "people", "--encrypt")
	mustRun(t, s.store, "events", "set", "app", "--class", "people", "--subject-field", "user")
	mustRun(t, s.store, "events", "add", "app", s.write("input", fourPersons()))
	key := strings.Fields(mustRun(t, s.store, "list", "events/app/"))[0]
	check := func(place []string, dir string, isErased bool) {
		in := func(name string) string { return s.path(dir + "-" + name) }
		tells := func(words string, place []string, args ...string) {
			t.Helper()
			if out, notes := s.said(place, args...); strings.Contains(out+notes, words) != isErased {
				t.Errorf("%s: %q prints %q and %q", dir, args, out, notes)
			}
		}
		tells("erased_events=1", place, "export", in("tree"), "--prefix", "events/")
		tells("1 event is erased", place, "get", key, "--out", in("value"))
		tells("1 erased or lost event of graven.events was left out", place, "sql", "SELECT count(*) FROM graven.events a, graven.events b")
		s.said(place, "get", key, "--value-key", "--out", in("key"))
		s.said(place, "prove", key, "--out", in("proof"))
		tells("NOT SHOWN: 1 event", nil, "verify", in("proof"), "--vkey", s.vkey, "--value", in("value"), "--value-key", "@"+in("key"))
		s.said(place, "export", in("package"), "--audit-package")
		tells("ERASED events, which are empty lines in the files of shared batches: 1.", nil, "verify", in("package"), "--vkey", s.vkey)

		s.said(place, "export", in("ann"), "--data-subject", "ann")
		files, _ := filepath.Glob(in("ann/files/*/*")) // the pattern is valid
		events, err := os.ReadFile(files[0])
		readme, _ := os.ReadFile(in("ann/README.txt")) // its text is required
		if strings.Count(string(events), "user") != 1 || !strings.Contains(string(events), `"ann"`) || !strings.Contains(string(readme), "other data subjects") {
			t.Errorf("%s: the export of a person has %q and %q: %v", dir, events, readme, err)
		}
	}
	check(nil, "intact", false)
	mustRun(t, s.store, "shred", "--data-subject", "bob", "--reason", "asked")
	check(nil, "local", true)
	server := s.serve()
	check(server, "remote", true)

	other := newEventStore(t)
	setEnv(t, "GRAVEN_SOURCE_TOKEN", envOf(t)["GRAVEN_TOKEN"])
	var out, notes watchedOutput
	code := runOnStore(t, other.store, []string{"fetch", server[1], "--prefix", "events/", "--as", "lab/", "--class", "main", "--vkey", s.vkey}, &out, &notes)
	if code == cli.ExitOK || !strings.Contains(out.String(), "skipped=1") || !strings.Contains(notes.String(), "as a reference") || strings.Contains(notes.String(), "newer") {
		t.Errorf("fetch exits with %d, and prints %q and %q", code, &out, &notes)
	}
}

func TestEvidenceOfASharedBatchTellsOfItsEmptyLines(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s, a := newStampedStore(t)
	dir := t.TempDir()
	record, value, valueKey, data := filepath.Join(dir, "ers"), filepath.Join(dir, "value"), filepath.Join(dir, "key"), filepath.Join(dir, "data")
	s.ok("", "retention", "set", "people", "--encrypt")
	s.ok("", "events", "set", "app", "--class", "people", "--subject-field", "user")
	s.ok(fourPersons(), "events", "add", "app")
	s.ok("", "shred", "--data-subject", "bob")
	s.ok("", "timestamp", "now")
	key := strings.Fields(s.ok("", "list", "events/app/"))[0]
	s.ok("", "get", key, "--out", value)
	s.ok("", "get", key, "--value-key", "--out", valueKey)
	s.ok("", "evidence", key, "--out", record, "--data", data)
	says(s, cli.ExitOK, "verified", "verify", record, "--value", data, "--tsa-root", a.root)
	says(s, cli.ExitOK, "NOT SHOWN: 1 event", "verify", record, "--value", value, "--value-key", "@"+valueKey, "--tsa-root", a.root)
}
