// Package keybackup saves a vault's data keys and signing keys, encrypted to recovery keys, and restores them
// (docs/operate/backup.md).
//
// # Model
//
// A [Place] has a folder for each vault id, with a file for each batch of the keyring, one for each signing key, and a
// state. Key ids and shred marks are readable, so a writer needs no secret to shred. [Save] makes one backup. A
// [Follower] keeps it up to date for a server, and derives the recovery point from it and from the archive. [SaveInBackup]
// keeps one inside a backup of the ledger, for the recovery keys that the store knows.
//
// # Invariants
//
//   - A file is replaced only if it is still the one that was read.
//   - A round begins with the place's owner file, which says whether this copy may write, and whether it may remove keys.
//   - The vault knows of a place before a data key goes there, so erasure reports name it.
//   - The state claims a position only after the files for it are durable.
//   - Saving never changes the keyring's keys, and restoring never changes the place.
package keybackup
