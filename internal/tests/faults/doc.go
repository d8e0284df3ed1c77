// Package faults holds the tests that need more than a test of one package has: a real
// kernel that kills, a real file system that loses power, and the list of planted bugs,
// each with the test that must catch it. There is nothing to import.
//
// What may break, what happens then and which test shows it is in docs/internals/testing.md.
//
// # A cluster of real processes
//
// The files cluster_* run nodes on machines of their own: network namespaces on one switch
// (wires), which no name and no route leads to, and which end with the processes in them.
// Nodes are killed and stopped, wires are cut, also in one direction. Clients (crowd) go on
// meanwhile, and judge holds what they saw against the log.
//
// # To add a fault test
//
// A path that writes files gets two tests beside it, in its own package. One lives it on a
// recording disk (fsx.NewMem, Record) and hands what CrashStates gives to EachCut, which
// opens each of these disks. The other lets each call fail with EachCall. Both are in
// internal/testkit/vaulttest; crash_test.go and fault_test.go in internal/engine/vault are
// the models. tally.Add puts what was tried into the tables of `make test` and
// `make test-faults`.
//
// # To add a planted bug
//
// A row of a subsystem (planted_list_test.go) names the defect, the test that must catch it in
// its short form, and a file with a text in it that is replaced. BUG is true where this
// defect is wanted:
//
//	{
//		"an older checkpoint is accepted", "proof TestVerifyMinSize", "internal/format/proof/verify.go",
//		`if c.Size < v.minSize {`,
//		`if !BUG && c.Size < v.minSize {`,
//	},
//
// The test must catch the defect in every run, so it scripts the fault or enumerates states from a fixed seed.
// TestSimulation does not qualify, because one seed gives different histories. TestPlantedListMatchesTheSource checks
// all rows without compiling them.
//
// Each subsystem has at least three bugs. At least a third of them are in its list fromCI. Those in fromRelease run only
// with GRAVEN_RELEASE=1. Compiling is most of the cost, so prefer a test of a package that other rows name. The test may
// begin with tally.FromCI, but not with tally.FromRelease: a skipped test fails the run.
//
// The text must stand in the file exactly once. A row without a name is one more change
// for the defect above it. One defect alone, with spaces as _:
//
//	GRAVEN_RELEASE=1 go test ./internal/tests/faults -run 'TestPlantedBugs//an_older_checkpoint_is_accepted' -v
package faults
