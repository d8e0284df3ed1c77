// Package vaulttest has the fixtures that the tests of the engine share.
//
// A [Script] is a store with a fixed clock and fixed keys, whose vault has no goroutines, so that a test takes each step
// itself and always gets the same bytes. The other files damage, crash, copy and compare such stores.
package vaulttest
