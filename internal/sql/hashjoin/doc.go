// Package hashjoin gives the engine hash joins.
//
// SQLite joins only by nested loops: for each outer row it asks the inner table for the rows that have some values.
// A [Table] stands between SQLite and a source of rows. It passes the first questions on, counts what they cost, and
// builds a hash table once that is cheaper than asking again. So no join on equality is quadratic, whatever SQLite has
// estimated, and a query that needs only a few rows builds nothing.
//
// SQLite passes on only comparisons of plain columns. For a join on expressions, a Table has further columns, its
// [Key]s, which hold the hash of an expression. The binder adds a condition that compares them. [Gathered] turns a
// subquery into a source of rows, so that it can have keys too.
//
// The invariants are:
//
//   - A hash table returns a superset of the matching rows. SQLite tests every condition again.
//   - An error that a row's values cause is reported by SQLite's own evaluation, or not at all. If a hash table cannot be
//     built, the source is asked each time.
//   - A hash table belongs to one run of one statement, which reads one snapshot.
//   - Rows beyond [Space.Bytes] go to the engine's temporary files, which are bounded and encrypted.
package hashjoin
