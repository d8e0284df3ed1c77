// Package lineage follows the rows of a table through the changes of its definition.
//
// A table keeps its identity for life, but TRUNCATE and each rewrite give it a new number, which is the prefix of
// its row keys. A large transaction may write rows under that number before the record that publishes it. The
// ledger stores no link between the rows under two numbers. This package derives the link from the data: it
// compares the rows under the old number just before the publishing record with those under the new number at
// that record. A writer therefore cannot pass off a changed row as one that was only carried over. In version 1 of the
// format the number stays and the definition marks the replacement, which is read in the same way.
//
// The invariants are:
//
//   - A version is read with the definition that was in force when it began, and its text is never cast.
//     [Holding] chooses a type that can hold the text of all versions.
//   - While a version is current, each column and each name has one value. A definition that gives a live row another
//     one begins a new version. A new column that is NULL under a new name does not.
//   - A write counts only while its number is the table's published number. What was written earlier belongs to
//     the publishing record, and what was written later belongs to no table.
//   - A row whose stored values are the same before and after a rewrite has no new version.
//
// To list all versions of a table's rows:
//
//	l, err := lineage.Read(view, table, catalogAt)
//	for v, err := range l.History(view, lineage.AllRows(l.Table), tick) {
//		first, err := v.Value(&l.Table.Columns[0])
//	}
package lineage
