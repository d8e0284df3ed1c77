// Package transport carries a sync between two stores that are not on one machine: over HTTP,
// on lines that break, or as files in a folder.
//
// # Model
//
//	delta.Source ◀── position ── delta.Target
//	              ─── delta ────▶
//
// Either end may be a vault or mirror of this process, a [Remote] or a [Folder]. Nothing here verifies
// a delta: the mirror believes only what the log has signed, and keeps what has come of a
// part, so whatever carries it may stop at any byte.
//
// A [Remote] is also a copy that a damaged vault can be repaired from: see [Remote.Disk].
//
// # Example
//
//	centre := &transport.Remote{URL: "https://centre.example", Vault: "sensor-17", Token: token}
//	report, err := transport.Sync(ctx, vault, centre, transport.Options{Patience: time.Hour})
package transport
