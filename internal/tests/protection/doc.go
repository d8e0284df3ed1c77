// Package protection compares what a vault protects, and what its reports claim, with a model. The histories are seeded,
// and mix all ways of writing that run in one process. There is nothing to import. To see the steps of one history:
//
//	go test ./internal/tests/protection -run 'TestReportsTellTheTruth/seed_3$' -v
package protection
