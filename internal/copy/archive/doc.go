// Package archive keeps the backup of a store in an object store, under locks that follow the ledger's retention.
//
// # Model
//
// An archive has the layout of a backup folder. A file that never changes is one object. A file that grows is a series of
// pieces, until it is complete. Each backup of a vault ends by uploading an index, which has the manifest, and the key,
// version id and SHA-256 of every object. The newest intact index is the vault's backup. A large index is stored
// in layers, of which a backup adds one. docs/format.md specifies both.
//
// The data comes from [backup.Send], in this process or on a server. That sends only what the index lacks,
// and says how long each file must be kept.
//
//	a := archive.New(bucket, place, archive.Options{})
//	vaults, err := a.Begin(ctx, store, names, names)
//	report, err := vaults["main"].Backup(ctx, archive.Source(vault), backup.Options{})
//
// A [Follower] makes such backups continuously. [FollowFolder] does the same for an ordinary backup folder, which has no
// indexes and no locks.
//
// # Invariants
//
//   - An index is uploaded after all that it names. An interrupted backup leaves the earlier one valid.
//   - Objects are read by version id, so later versions and delete markers do not matter. Every byte is hashed.
//   - Only an answer of the bucket can make something damaged. No answer is [ErrUnavailable].
//   - A failure that concerns one block or lock is reported by every backup, and keeps no record out.
//   - A lock is never shortened, and only holds that the archive placed are released.
//   - After an eviction, only the copy of the vault that evicted releases holds and deletes objects.
//   - Signing keys and the keyring are never uploaded.
package archive
