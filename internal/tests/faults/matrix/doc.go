// Package matrix tests that every feature works in every kind of deployment: on one machine, for a
// tenant, in a cluster and for a replicated tenant. There is nothing to import.
//
// The test builds the graven command and runs its servers as real processes on the loopback interface.
// To add a feature, add a row to features in matrix_linux_test.go. To run one cell:
//
//	go test ./internal/tests/faults/matrix -run 'TestFeatures/cluster/rotation' -v
//
// TestRules checks the rules for writes against every way in. A new way in needs a row in ways_linux_test.go.
// TestProtection checks the promises of a bound class against every way in, which needs a row in boundways_linux_test.go too.
// TestEvents checks what only event streams promise.
package matrix
