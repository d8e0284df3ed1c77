// Package appendonly is the rule for append-only SQL tables, and for those that require a reason.
// The committer, replicas, mirrors, check and the auditor all apply it. It works on the ops of a transaction and on
// table definitions (docs/format.md §19), and does no I/O of its own.
//
// # Model
//
// A table is protected from the record after the one that writes "appendOnly":true into its definition.
// A [Set] holds the protected tables at one position of a log. [Set.Apply] judges the next transaction, and
// returns the set after it or a [*Breach]. A writer also calls [Set.CheckNames].
//
// The mark "requireReason":true works in the same way. From the next record on, a transaction must have a reason if it
// writes the table's rows, empties, renames or drops it, or changes its columns.
//
// # Invariants
//
//   - A Set never changes, so whoever takes back a transaction can return to the earlier one.
//   - An append-only table never leaves the set.
//   - A row of an append-only table is never replaced or deleted, and its definition changes only in ways that
//     leave every stored value as it reads now.
//
// # Example
//
//	var set appendonly.Set
//	for _, tx := range log {
//		if set, err = set.Apply(tx.Ops, tx); err != nil { // tx implements Source
//			return err
//		}
//	}
package appendonly
