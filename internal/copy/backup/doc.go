// Package backup copies a vault to a folder or a stream, and restores one from such a copy.
//
// A backup stands at a published checkpoint, and has a manifest that lists every file with its hash. Everything is
// verified as it is read. An earlier backup in the folder stays valid until the new manifest replaces its own. A restored
// vault is checked before it gets its name.
//
//	report, err := backup.Run(ctx, store, "main", target, backup.Options{})
package backup
