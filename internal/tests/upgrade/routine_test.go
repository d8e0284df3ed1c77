package upgrade_test

import (
	"strings"
	"testing"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/tally"
)

// TestRoutineWork requires that a release can still use its store, backup and mirror after this tree has worked on them.
func TestRoutineWork(t *testing.T) {
	tally.FromRelease(t)
	const encrypted = `
		retention set main --encrypt --keep 1y
		put secret two
		sql 'CREATE TABLE journal (id int PRIMARY KEY) WITH (append_only = on)'`
	ownFeatures := map[formatgate.Release]string{
		formatgate.V020: encrypted,
		formatgate.V030: encrypted + "\n" + scenarios["sql/3"].store,
		formatgate.V040: encrypted + "\n" + scenarios["events/2"].store,
	}
	for _, release := range released {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			s := newShell(t, "main")
			old := s.as(release)
			old.run(newStore + ownFeatures[release] + `
				backup backup
				sync store mirror`)
			before := s.oldest()
			after := s.runWatched(`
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
			if before.Release != release || after.Release != release {
				t.Errorf("status said %+v and says %+v, expected %s", before, after, release)
			}
			old.run(reading + writing + `
				served get served prints='second value'
				snapshot verify --replay
				--store restored restore backup
				--store restored check
				--store mirror check
				--store mirror list prints=served
				rebuild
				backup backup
				sync store mirror`)
			s.run(reading)
		})
	}
}

// TestLargeArchiveOf020 continues an archive that release 0.3.0 would give layers, which 0.2.0 cannot read.
func TestLargeArchiveOf020(t *testing.T) {
	tally.FromRelease(t)
	s := newShell(t, "main", startServices(t)...)
	old := s.as(formatgate.V020)
	old.run(newStore + `
		many-files many
		import many
		backup s3://main/archive`)
	for _, key := range []string{"second", "third"} {
		s.run("put " + key + " two")
		if output := s.run("backup s3://main/archive").output(); strings.Contains(output, "oldest release") {
			t.Errorf("the %s backup printed:\n%s", key, output)
		}
	}
	old.run(`
		--store restored restore s3://main/archive --vkey @vkey
		--store restored check
		--store restored get 100 prints='large value 100'
		--store restored get third prints='second value'
		put fourth two
		backup s3://main/archive`)
}
