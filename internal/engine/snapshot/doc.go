// Package snapshot writes and releases the files of a vault's snapshots: manifests, lists of pinned files and pins.
// Package vault decides when a snapshot is made, and records it.
//
// A manifest follows from the log up to the snapshot's position, so every replica computes the same bytes. The list
// of index and state files and the pins describe one machine, and may be lost without harm.
//
//	at := snapshot.BorderOf(l, &l.Tip)
//	manifest, blocks, err := snapshot.Describe(l, at, 7, nil)
package snapshot
