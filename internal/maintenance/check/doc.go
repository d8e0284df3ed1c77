// Package check verifies all files of a vault against each other, and lists all damage.
//
// It does not trust the engine's view of the files. It walks the log with a reader of its own that continues after
// damage, and replays it into a ledger of its own. It repairs only files that are derived from the log. It can run
// beside a writer, and then stops at the published checkpoint.
//
// Three phases follow each other: the log with its tiles, the sealed blocks, and the replay. In each, the workers of
// [graven/internal/util/pipeline] parse and hash. During the replay, further tasks read the open blocks, the
// state pages and the value index, and compare the vault's index with the one that the replay writes.
// Only the check's goroutine adds findings and reports progress, so a report does not depend on the number of workers.
//
//	report, err := check.Run(ctx, store, "main", check.Options{})
package check
