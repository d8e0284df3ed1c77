// Package valueindex finds the transactions that wrote a value, given the value's id.
//
// # Model
//
// The index is a folder of files in the format of package segment, one for each run of the log or for 16^L runs. A row
// is the first bytes of a value's id and the number of a record. Encrypted values have a second row under their size,
// since their plaintext can only be found by decrypting them. docs/format.md §12.7 specifies the files.
//
// Readers keep nothing between calls. Each call lists the folder, uses the files that belong to its log, and scans the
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
//	x := valueindex.New(vaultDir, genesis)
//	done, err := x.Update(ctx, log, valueindex.Job{To: endOfLastRun})
//	for hit, err := range x.Find(ctx, log, valueindex.Query{Value: id, End: size}) { … }
package valueindex
