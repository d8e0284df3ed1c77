package tally

import "os"

// Release reports whether the slow checks that few changes affect should run in full, as in `make test-release` and
// `make test-deep`.
func Release() bool { return os.Getenv("GRAVEN_RELEASE")+os.Getenv("GRAVEN_DEEP") != "" }

// RareCases is [Cases] for such a check. It has one more size, for `make test-release`.
func RareCases(short, usual, release, deep int) int {
	if Release() {
		usual = release
	}
	return Cases(short, usual, deep)
}
