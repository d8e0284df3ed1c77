package upgrade_test

import (
	"cmp"
	"testing"

	"graven/internal/testkit/tally"
)

const (
	createNotes = "CREATE TABLE notes (note text PRIMARY KEY)"
	newStore    = `
		init >vkey
		put plain one
		sql "` + createNotes + `; INSERT INTO notes VALUES ('early')"`
	// A new catalogue has the locale C.UTF-8, and so version 4. This script leaves the earlier versions to the scenarios.
	newStoreInC = `
		init >vkey
		put plain one
		sql "BEGIN; ALTER DATABASE \"$VAULT\" SET lc_ctype = 'C'; ` + createNotes + `; COMMIT; INSERT INTO notes VALUES ('early')"`
	// A release can use a store if it can run reading and writing.
	reading = `
		check
		get plain prints='first value'
		sql 'SELECT * FROM notes' prints=early`
	writing = `
		put later two
		get later prints='second value'
		sql "INSERT INTO notes VALUES ('later')"
		check`
)

// TestFeaturesInAStore compares the table with what the floor can do: it can use every feature but the new ones.
func TestFeaturesInAStore(t *testing.T) {
	tally.FromRelease(t)
	env := startServices(t)
	eachScenario(t, func(t *testing.T, name string, sc scenario) {
		t.Parallel()
		if sc.needsCluster {
			t.Skip("a single store does not have it")
		}
		s := newShell(t, "main", append([]string{"ARCHIVE=s3://main/" + nameOf(name)}, env...)...)
		s.run(newStoreInC)
		if sc.beginsInFloor {
			s.as(floor).run(sc.store)
		}
		if sc.onlyFloorStores {
			s.as(floor).run(sc.prepare + "\n" + sc.store)
		} else {
			s.run(sc.prepare + "\n" + sc.store)
		}
		if sc.trace != "" && len(s.filesWith(".", sc.trace)) == 0 {
			t.Fatalf("the scenario did not store %q", sc.trace)
		}
		all := sc.use + "\n" + cmp.Or(sc.everyday, reading+writing)
		if sc.onlyFloorStores {
			s.inCopy().run(all)
		}
		if !isGated(name) && !sc.isNewFile {
			s.as(floor).run(all)
			return
		}
		if _, err := s.inCopy().as(floor).try(all); err == nil {
			t.Errorf("%s can use the store and the feature, which is listed as newer", floor)
		}
		s.run(all)
	})
}
