package upgrade_test

import (
	"testing"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/tally"
)

func TestRelease040UsesAStreamWithNewerBatches(t *testing.T) {
	tally.FromRelease(t)
	s := newShell(t, "main")
	old := s.as(formatgate.V040)
	old.run(newStore + "\nevents set app")
	s.run("events add app short-offset\nevents search app --since 2026-03-02T09:00:00Z --until 2026-03-02T10:00:00Z prints=GMT+8")
	old.run(`
		events list prints=app
		events add app one
		events search app --since 1h prints='first value'
		events search app exit=7
		check`)
}

func TestOnlyUpgradedServersGetBatchesOfVersion3(t *testing.T) {
	tally.FromRelease(t)
	for release, script := range map[formatgate.Release]string{
		formatgate.V040: "events add app short-offset prints='possible matches'\nevents search app --until 2026-03-02T10:00:00Z prints=POSSIBLE",
		current:         "events add app short-offset\nevents search app --until 2026-03-02T10:00:00Z prints=GMT+8",
	} {
		t.Run(string(release), func(t *testing.T) {
			c := newCluster(t, release)
			s := newShell(t, "dated").at(c.nodes[0])
			s.run("vault create $VAULT >vkey\nevents set app --compress --vkey @vkey") // the gate has then asked every node
			s.run(script)
		})
	}
}
