package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestStatusOnTerminalCountsWhatListShows(t *testing.T) {
	s := newScratchStore(t)
	s.ok("", "retention", "set", "people", "--encrypt")
	s.ok("private", "put", "cv", "--class", "people")
	s.ok("", "sql", "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (7)")
	s.ok("cake", "put", "events/party/plan")
	s.ok("old", "put", "gone")
	s.ok("", "delete", "gone")
	s.shows(`\nkeys 2\nentries \d+ now, `, "status")
	s.ok(`{"time":"2026-01-01T01:00:00Z"}`+"\n"+`{"time":"2026-01-01T02:00:00Z"}`+"\n", "events", "add", "doors", "-")
	s.shows(`\nkeys 4: 2 documents and 2 batches of events\n`, "status")
	if listed := strings.Count(s.ok("", "list"), "\n"); listed != 4 {
		t.Errorf("list shows %d keys", listed)
	}

	s.shows(`\nscrub .*\n(?:[^w].*\n)*lacks a key backup`, "status") // and no warning that says the same
	piped := s.ok("", "status")
	if !regexp.MustCompile(`(?s)\nkeys {7}\d+ now, \d+ ever, \d+ versions\nartifacts.*\nwarning `).MatchString(piped) {
		t.Errorf("a pipe gets %s", piped)
	}
}

func TestLogOnTerminalDescribesALoad(t *testing.T) {
	s := newScratchStore(t)
	s.ok("", "sql", "CREATE TABLE orders (id int PRIMARY KEY)")
	s.ok("id\n1\n2\n", "load", "orders", "-", "--actor", "ann")
	s.shows(`WHEN ann added 2 rows to the table orders\n`, "log")
}

func TestPackageVerdictOnTerminalCountsDocuments(t *testing.T) {
	s, folder := newScratchStore(t), filepath.Join(t.TempDir(), "package")
	s.ok("draft", "put", "contracts/1")
	s.ok("final", "put", "contracts/1", "--reason", "signed")
	s.ok("", "export", folder, "--audit-package", "--prefix", "contracts/")
	vkey, _, _ := strings.Cut(s.ok("", "key"), "\n")
	s.shows(`\(1 document, with its versions and notes in 3 files\)`, "verify", folder, "--vkey", vkey)
}

func TestGrantOnTerminalCountsTheActorsOtherGrants(t *testing.T) {
	s := newScratchStore(t)
	for _, actor := range []string{"bob", "bob", "ann"} {
		s.ok("", "grant", actor, "--role", "read")
	}
	s.shows(`bob still has 2 other grants`, "grant", "bob", "--role", "append")
}
