package faults

import (
	"slices"
	"testing"
)

// subsystems has every planted bug. The rows are in the other planted_* files.
var subsystems = []subsystem{
	storageBugs, sealTagBugs, sealedBlockBugs,
	engineBugs, maintenanceBugs, parallelCheckBugs, pipelineBugs,
	proofBugs, clientBugs, witnessBugs, timestampBugs, auditPackageBugs,
	clusterBugs, gateBugs,
	retentionBugs, disposalBugs, archiveBugs,
	moveBugs, expirationBugs, headroomBugs,
	serverBugs, s3Bugs, sqlBugs, eventBugs, consoleBugs, commandBugs, exitCodeBugs,
	ingestBugs, laneBugs,
	signerBugs, envelopeBugs,
}

// subsystem holds the planted bugs of one part of the product.
type subsystem struct {
	name        string
	fromCI      []row // run in .ci/run and before a release
	fromRelease []row // run only before a release, because their tests are slow or need another test binary
}

func (s subsystem) rows() []row { return slices.Concat(s.fromCI, s.fromRelease) }

func plantedRows() (rows []row) {
	for _, s := range subsystems {
		rows = append(rows, s.rows()...)
	}
	return rows
}

// bugsOf leaves out the rows that only continue a bug.
func bugsOf(rows []row) []row {
	return slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.what == "" })
}

func TestPlantedBugsCoverEverySubsystem(t *testing.T) {
	for _, s := range subsystems {
		all, inCI := len(bugsOf(s.rows())), len(bugsOf(s.fromCI))
		if all < 3 {
			t.Errorf("%s has %d planted bugs, expected at least 3", s.name, all)
		}
		if 3*inCI < all {
			t.Errorf("%s: CI runs %d of %d planted bugs, expected at least a third", s.name, inCI, all)
		}
	}
}

// A name switches its bug on, so of two bugs with one name, either could hide that the other survives.
func TestPlantedNamesAreUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range bugsOf(plantedRows()) {
		if seen[r.what] {
			t.Errorf("two planted bugs are named %q", r.what)
		}
		seen[r.what] = true
	}
}
