package tally

import (
	"os"
	"testing"
)

// DepthAttr is the attribute of a test that was left to a deeper run. Its value is the command that runs the test.
const DepthAttr = "left-to"

// The values of [DepthAttr].
const (
	CICommand      = ".ci/run"
	ReleaseCommand = "make test-release"
)

// FromCI leaves a test out of `make test`. It runs in .ci/run and before a release. Call it first in the test.
//
// Other runs use -short only for its small sizes, and must lose no test. Those of planted bugs, under the race
// detector, with cgo or in an emulator set GRAVEN_ALL_TESTS.
func FromCI(t testing.TB) {
	t.Helper()
	if testing.Short() && os.Getenv("GRAVEN_ALL_TESTS") == "" {
		leaveTo(t, CICommand)
	}
}

// FromRelease leaves a test to `make test-release`. Call it first in the test.
func FromRelease(t testing.TB) {
	t.Helper()
	if !Release() {
		leaveTo(t, ReleaseCommand)
	}
}

func leaveTo(t testing.TB, command string) {
	t.Helper()
	t.Attr(DepthAttr, command)
	t.Skipf("runs in %s", command)
}

// SkippedAttr is the attribute that [SkipCheck] sets.
const SkippedAttr = "skipped-check"

// SkipCheck counts one check of a test as skipped, with a reason of one line. The test continues.
func SkipCheck(t testing.TB, why string) {
	t.Helper()
	t.Attr(SkippedAttr, why)
}
