// Package vaultdir knows the files of a vault's folder: their names, and how to read those that are not the log, the blocks
// or an index. Those are the first record, the checkpoint, the marks of a clean close and of a restore, key files and
// snapshot manifests.
//
// Its functions take the folder as an [fsx.Dir] and keep no state. So they work alike on an open vault, on one that
// cannot be opened, on a backup and on the copy that a repair reads. docs/format.md specifies the files.
//
//	genesis, err := vaultdir.ReadGenesis(dir)
//	size, clean := vaultdir.ReadClean(dir)
package vaultdir
