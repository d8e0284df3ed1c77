package tally

import "testing"

// DepthAttr is the attribute of a test that was left to a deeper run. Its value is the command that runs the test.
const DepthAttr = "left-to"

// FromCI leaves a test out of `make test`. It runs in .ci/run and before a release. Call it first in the test.
func FromCI(t testing.TB) {
	t.Helper()
	if testing.Short() {
		leaveTo(t, ".ci/run")
	}
}

// FromRelease leaves a test to `make test-release`. Call it first in the test.
func FromRelease(t testing.TB) {
	t.Helper()
	if !Release() {
		leaveTo(t, "make test-release")
	}
}

func leaveTo(t testing.TB, command string) {
	t.Helper()
	t.Attr(DepthAttr, command)
	t.Skipf("runs in %s", command)
}
