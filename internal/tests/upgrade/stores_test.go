package upgrade_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/tally"
)

const (
	createNotes = "CREATE TABLE notes (note text PRIMARY KEY)"
	newStore    = `
		init >vkey
		put plain one
		sql "` + createNotes + `; INSERT INTO notes VALUES ('early')"`
	// This tree starts a catalogue in the locale C.UTF-8, which is a feature of 0.5.0. This script stores no feature.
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
	raisedNote = "the oldest release that can use"
)

type oldestRelease struct {
	Release            formatgate.Release
	Because, Unchecked []string
}

func (s shell) oldest() oldestRelease {
	s.t.Helper()
	var status struct {
		Oldest oldestRelease `json:"oldest_release"`
	}
	must(s.t, json.Unmarshal([]byte(s.run("status -o json").stdout), &status))
	return status.Oldest
}

// runWatched runs a script, and returns the store's oldest release after it. Exactly the commands that raise that
// release must print a note.
func (s shell) runWatched(script string) oldestRelease {
	s.t.Helper()
	now := s.oldest()
	for _, line := range lines(script) {
		// A store prints no notes about releases up to the one that created it.
		if err := os.RemoveAll(s.path("store/vaults/main/meta/host/created")); err != nil {
			s.t.Fatal(err)
		}
		before, output := now.Release, s.run(line).output()
		if _, err := os.Stat(s.path("store")); err != nil && s.node == nil {
			continue // the script is about to replace it
		}
		now = s.oldest()
		raised, noted := before.Before(now.Release), strings.Contains(output, raisedNote) && !strings.Contains(output, raisedNote+" this archive")
		wrongRelease := noted && !strings.Contains(output, "is now "+string(now.Release))
		if raised != noted || wrongRelease {
			s.t.Errorf("%s: the oldest release was %s and is %s, but the command printed:\n%.1000s", line, before, now.Release, output)
		}
	}
	return now
}

// TestFeaturesInAStore compares the table, and what graven status says, with what the releases can do.
func TestFeaturesInAStore(t *testing.T) {
	tally.FromRelease(t)
	env := startServices(t)
	eachScenario(t, func(t *testing.T, f *formatgate.Feature, sc scenario) {
		t.Parallel()
		if sc.onlyNewInCluster || sc.needsCluster {
			t.Run("nodes", func(t *testing.T) { testStoresOfNodes(t, f, sc) })
		}
		if sc.needsCluster {
			return
		}
		s := newShell(t, "main", append([]string{"ARCHIVE=s3://main/" + nameOf(f)}, env...)...)
		s.run(newStoreInC)
		if sc.beginsIn != "" {
			s.as(sc.beginsIn).run(sc.store)
		}
		oldest := s.runWatched(sc.prepare + "\n" + sc.store)
		if sc.trace != "" && len(s.filesWith(".", sc.trace)) == 0 {
			t.Fatalf("the scenario did not store %q", sc.trace)
		}

		// expected can use the store, and since can also use the feature.
		expected, since := formatgate.V010, f.Since
		if sc.needs != "" {
			expected = row(t, sc.needs).Since
		}
		unsure := f.Mark != nil && f.Mark.Unsure
		switch {
		case sc.onlyNewInCluster:
			since = expected
		case unsure:
			requireNamed(t, f, oldest.Unchecked)
		case f.Effect >= formatgate.Limits:
			expected = f.Since
			requireNamed(t, f, oldest.Because)
		}
		if oldest.Release != expected {
			t.Fatalf("status says %+v, expected %s", oldest, expected)
		}

		everyday := reading + writing
		if sc.everyday != "" {
			everyday = sc.everyday
		}
		if expected != since && !unsure {
			s.inCopy().as(expected).run(everyday)
		}
		all := sc.use + "\n" + everyday
		if before := previous(since); before != "" && f.Effect != formatgate.Ignored {
			_, err := s.inCopy().as(before).try(all)
			if err == nil {
				t.Errorf("%s can use the store and the feature, but the table requires %s", before, since)
			}
			t.Logf("too old: %v", err)
		}
		if since == previous(current) {
			s.inCopy().run(all) // most mixed clusters refuse the newest features, so this tree rarely uses them there
		}
		s.as(since).run(all)
	})
}

// testStoresOfNodes rolls a cluster back to the release that graven status names after a feature of clusters.
func testStoresOfNodes(t *testing.T, f *formatgate.Feature, sc scenario) {
	c := newCluster(t, current, "TICKETS=tickets")
	s := c.at(t, c.nodes[0])
	s.run("put plain one --vkey @vkey")
	oldest, expected := s.runWatched(sc.prepare+"\n"+sc.store), formatgate.V010
	if f.Effect >= formatgate.Limits {
		expected = f.Since
		requireNamed(t, f, oldest.Because)
	}
	if oldest.Release != expected {
		t.Fatalf("status says %+v, expected %s", oldest, expected)
	}
	for _, n := range c.nodes {
		must(t, n.process.Stop())
		c.start(t, expected, n)
	}
	for _, n := range c.nodes {
		c.at(t, n).run("get plain --log-key @vkey prints='first value'\nput later two")
	}
	if expected == f.Since {
		s.as(expected).run(sc.use)
	}
	c.stopAndCheck(t, expected)
}

func requireNamed(t *testing.T, f *formatgate.Feature, reasons []string) {
	t.Helper()
	if !strings.Contains(strings.Join(reasons, "\n"), f.What) {
		t.Errorf("status gives the reasons %q, expected %q", reasons, f.What)
	}
}

// An SQL session has no headers, and carries the notice itself.
func TestServerPassesOnARaise(t *testing.T) {
	tally.FromCI(t)
	s := newShell(t, "main")
	s.run(newStoreInC + "\nsql 'CREATE TABLE offers (ends date)'")
	if oldest := s.runWatched(`served sql "INSERT INTO offers VALUES ('infinity')"`); oldest.Release != formatgate.V030 {
		t.Errorf("status says %+v", oldest)
	}
}
