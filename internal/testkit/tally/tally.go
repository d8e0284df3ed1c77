// Package tally counts what the tests tried to break, over all packages and processes of
// one run of `make test` or `make test-faults`. A test that was skipped, or that had too few cases to mean
// anything, looks like one that passed; here it is seen.
//
// Each note is an attribute of its test, so Go's test cache keeps it. The command in the folder run
// appends the notes to the file that GRAVEN_TALLY names. The command in the folder table adds them
// up, and fails if there are too few.
//
//	tally.Add(t, tally.Kills, 12)
//	tally.Skip(t, tally.PowerCuts, 20, "mounting a file system needs root")
package tally

import (
	"encoding/json"
	"os"
	"testing"
)

// Kind is a kind of fault, as the table names it.
type Kind string

// The kinds of faults, and what one of each is.
const (
	CrashStates Kind = "crash states"    // a disk as a simulated power cut may leave it, opened and held against what was acknowledged
	FailedCalls Kind = "failed calls"    // a life in which a call on the disk fails, once or from then on
	FullDisks   Kind = "full disks"      // a real file system without room, and what ran into it
	Flips       Kind = "flipped bits"    // a vault in which one bit is wrong, opened and read as a whole
	Exchanges   Kind = "exchanged files" // a vault in which a whole file is cut, lengthened, lost, or another one
	Forgeries   Kind = "forged proofs"   // a proof, receipt or checkpoint that must be refused
	Kills       Kind = "kills"           // a real process that was ended with signal 9
	PowerCuts   Kind = "power cuts"      // a real file system that lost what its disk had not been told to keep
	Histories   Kind = "histories"       // a random history held against a simple model, or lived twice in different ways
	Visits      Kind = "browser visits"  // a story that a real browser goes through in the console
	PlantedBugs Kind = "planted bugs"    // a defect that a test must catch
)

// NoteAttr is the attribute whose value is a [Note] in JSON.
const NoteAttr = "tally"

// Note is what one test did.
type Note struct {
	Kind Kind   `json:"kind"`
	Test string `json:"test"`
	N    int    `json:"n"`              // how many cases it tried, or was to try
	Skip string `json:"skip,omitempty"` // why it tried none: what is missing on this machine
}

// Cases is how many cases a test should try: in `make test`, which sets -short, in `make test-faults`, and in
// `make test-deep`, which sets GRAVEN_DEEP.
func Cases(short, usual, deep int) int {
	switch {
	case testing.Short():
		return short
	case os.Getenv("GRAVEN_DEEP") != "":
		return deep
	}
	return usual
}

// Add notes that a test has tried n cases of a kind. Call it once they are over.
func Add(t testing.TB, kind Kind, n int) {
	t.Helper()
	t.Logf("%d %s", n, kind)
	write(t, Note{Kind: kind, Test: t.Name(), N: n})
}

// Skip skips a test that was to try n cases of a kind, which cannot be made here, and
// notes why. The table wants so many less, and all others that it wants.
func Skip(t testing.TB, kind Kind, n int, why string) {
	t.Helper()
	write(t, Note{Kind: kind, Test: t.Name(), N: n, Skip: why})
	t.Skipf("no %s: %s", kind, why)
}

func write(t testing.TB, n Note) {
	t.Helper()
	line, err := json.Marshal(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Attr(NoteAttr, string(line))
}
