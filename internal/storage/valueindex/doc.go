// Package valueindex finds records by what they say: by the id of a value, or by a term such as an actor or a class.
//
// # Model
//
// An index is a folder of files in the format of package segment, one for each run of the log or for 16^L runs. A row
// is a key and the number of a record. A vault has two indexes, which differ only in their rows:
//
//   - In the value index (docs/format.md §12.7), the key is the first bytes of a value's id. Encrypted values have a
//     second row under their size, since their plaintext can only be found by decrypting them.
//   - In the term index (§12.9), it is an actor, a class, a data key or a table.
//
// Readers keep nothing between jobs. Each job lists the folder, uses the files that belong to its log, and scans the
// records that no usable file covers. So a reader needs no lock, and works while another process writes.
//
// # Invariants
//
//   - A row is only a hint. Every hit is read from the log.
//   - A file is used only if the log has the commit line that its header names.
//   - A missing, damaged or foreign file costs a scan of its records, and never changes an answer.
//   - The same log gives the same files, byte for byte.
//
// # Example
//
//	set := valueindex.NewSet(vaultDir, genesis)
//	done, err := set.Update(ctx, log, valueindex.Job{To: endOfLastRun})
//	for hit, err := range set.Values.Find(ctx, log, valueindex.Query{Value: id, End: size}) { … }
package valueindex
