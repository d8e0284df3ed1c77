package upgrade_test

import (
	"encoding/json"
	"testing"

	"graven/internal/testkit/tally"
)

// TestRoutineWork requires that an upgrade by itself stores nothing new: the floor can still use its store, backup and
// mirror after this tree has worked on them.
func TestRoutineWork(t *testing.T) {
	tally.FromRelease(t)
	s := newShell(t, "main")
	old := s.as(floor)
	old.run(newStore + `
		retention set people --encrypt --keep 1y
		put secret two --class people
		sql 'CREATE TABLE journal (id int PRIMARY KEY) WITH (append_only = on)'
		events set app --compress
		events add app two-times
		backup backup
		sync store mirror`)
	before := old.oldestRelease()
	s.run(`
		put large large
		import tree
		delete file
		sql "INSERT INTO notes VALUES ('a'), ('b'); UPDATE notes SET note = 'c' WHERE note = 'a'; DELETE FROM notes WHERE note = 'b'"
		served put served two
		snapshot make
		check
		rebuild
		backup backup
		backup backup --verify
		sync store mirror`)
	if after := old.oldestRelease(); before == "" || after != before {
		t.Errorf("by the status of %s, the store needed %q and needs %q", floor, before, after)
	}
	old.run(reading + writing + `
		served get served prints='second value'
		events search app prints=eventTime
		snapshot verify --replay
		--store restored restore backup
		--store restored check
		--store mirror check
		--store mirror list prints=served
		rebuild
		backup backup
		sync store mirror`)
	s.run(reading)
}

// oldestRelease returns the release that the store needs. Only the program of the floor reports it.
func (s shell) oldestRelease() string {
	s.t.Helper()
	var status struct {
		Oldest struct{ Release string } `json:"oldest_release"`
	}
	must(s.t, json.Unmarshal([]byte(s.run("status -o json").stdout), &status))
	return status.Oldest.Release
}
