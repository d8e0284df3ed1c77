// Package check verifies all files of a vault against each other, and lists all damage.
//
// It does not trust the engine's view of the files. It walks the log with a reader of its own that continues after
// damage, and replays it into a ledger of its own. It repairs only files that are derived from the log. It can run
// beside a writer, and then stops at the published checkpoint.
//
//	report, err := check.Run(ctx, store, "main", check.Options{})
package check
